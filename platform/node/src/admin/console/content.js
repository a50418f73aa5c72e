/* global element, poll, getJson, refreshContent, showHealth, showCluster */

/** A page that the node has rendered either carries its health, or belongs to a cluster. */
const carriesHealth = "health" in element("content").dataset;

poll(async () => {
  await refreshContent(location.pathname + location.search);
  if (carriesHealth) showHealth(JSON.parse(element("content").dataset.health));
});
if (!carriesHealth) poll(async () => showCluster(await getJson("cluster")));
