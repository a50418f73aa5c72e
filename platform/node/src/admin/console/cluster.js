/* global element, make, count, bytes, showHealth, fillTable, stateLabel, plot, rate, latency, COLOURS */
/* exported showCluster, chartMinutes, prepareCharts, requestCharts, showCharts */

/** The time that the charts show. */
let chartMinutes = 5;

const NODE_TONES = { up: "passing", "not ready": "warning", silent: "warning", down: "critical" };

/** Fills the section `#load` with room for charts. `refresh` runs when the user chooses a time. */
function prepareCharts(title, refresh) {
  const buttons = [[5, "5 min"], [15, "15 min"], [60, "1 hour"]].map(([minutes, label]) =>
    make("button", {
      ariaPressed: minutes === chartMinutes,
      onclick: ({ target }) => {
        chartMinutes = minutes;
        for (const button of buttons) button.ariaPressed = button === target;
        refresh();
      },
    }, label));
  element("load").append(
    make("div", { className: "heading" }, make("h2", {}, title), make("div", { className: "kinds" }, ...buttons)),
    make("div", { id: "charts" }), make("p", { id: "gaps", className: "note" }));
}

const percentileSeries = (field) => [["p50", COLOURS.green], ["p90", COLOURS.blue], ["p99", COLOURS.amber]]
  .map(([label, colour]) => ({ label, colour, value: (point) => point[field]?.[label] }));

/** Returns the charts of the rate and the latency of requests. */
function requestCharts(load) {
  const rates = [
    { label: "answered", colour: COLOURS.blue, value: (point) => point.rate },
    { label: "failed", colour: COLOURS.red, value: (point) => point.failed },
  ];
  return [
    plot(`${load.requests} a second`, load, rates, rate),
    plot(`Latency of ${load.requests.toLowerCase()}`, load, percentileSeries("latency"), latency),
  ];
}

function showCharts(charts) {
  // A new chart would lose the values under the pointer.
  if (!element("charts").querySelector(".area:hover")) element("charts").replaceChildren(...charts);
}

function showLoad({ load, members, unasked_workers: workers }, further) {
  showCharts([...requestCharts(load), plot("Syncs of the logs", load, percentileSeries("sync"), latency), ...further]);
  const missing = members.filter((member) => !member.report).map((member) => member.name);
  if (workers) missing.push(`further workers (${workers}), whose own consoles have their load and their disks`);
  element("gaps").textContent = missing.length ? `The figures and charts lack ${missing.join(", ")}.` : "";
}

function showNodes({ members, node, leader, cluster }) {
  const hasLag = members.some(({ report }) => Number.isFinite(report?.lag));
  const rows = members.map(({ name, role, state, clients, report }) => {
    const cells = [
      [name, name === node ? make("small", {}, " this node") : ""],
      stateLabel(NODE_TONES[state], state),
      role === "leader" && name !== leader ? "" : role,
      clients.join(" "),
    ];
    if (!report) return cells;
    return [...cells, rate(report.rate), report.latency ? latency(report.latency.p99) : "–",
      ...(hasLag ? [report.lag === null ? "–" : count(report.lag)] : []),
      report.disk ? bytes(report.disk.free) : "–", report.memory ? bytes(report.memory) : "–",
      report.version.slice(0, 8)];
  });
  const titles = ["node", "state", "role", "address for clients", "#rate/s", "#p99",
    ...(hasLag ? ["#lag"] : []), "#free disk", "#memory", "release"];
  fillTable(element("nodes"), titles, rows.map((cells) => titles.map((_, index) => cells[index] ?? "")));
  element("identity").textContent = `Rates and percentiles are those of the last minute. The cluster is ${cluster}.`;
}

/** Shows the health of a cluster, and its load and its nodes if the page has room for them. */
function showCluster(cluster, furtherCharts = []) {
  const up = cluster.members.filter(({ state }) => ["up", "not ready"].includes(state)).length;
  // A leader notices the loss of its quorum only after a timeout.
  const lacksQuorum = cluster.findings.some(({ summary }) => summary.startsWith("No quorum"));
  const leader = cluster.leader && !lacksQuorum ? `, and ${cluster.leader} leads` : "";
  const nodes = cluster.members.length === 1 ? "The only node is up" : `${up} of ${cluster.members.length} nodes are up`;
  showHealth({ ...cluster, summary: `${nodes}${leader}.` });
  if (element("charts")) showLoad(cluster, furtherCharts);
  if (element("nodes")) showNodes(cluster);
}
