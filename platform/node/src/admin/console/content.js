/* global element, poll, getJson, refreshContent, showHealth, showCluster, prepareCharts,
   chartMinutes, requestCharts, showCharts */

/** A page that the node has rendered either carries its health, or belongs to a cluster. */
const carriesHealth = "health" in element("content").dataset;

const refreshPage = poll(async () => {
  await refreshContent(location.pathname + (element("load") ? `?minutes=${chartMinutes}` : location.search));
  if (!carriesHealth) return;
  const health = JSON.parse(element("content").dataset.health);
  showHealth(health);
  if (health.load) showCharts(requestCharts(health.load));
});
if (element("load")) prepareCharts("Load of this node", refreshPage);
if (!carriesHealth) poll(async () => showCluster(await getJson("cluster")));
