/* global element, make, cell, count, duration, colour, service, say, load, link, shape, fillForm, period */
/* exported showMap */

/** The services in the picture, and the calls in the table. More would not be readable. */
const [MAX_DRAWN, MAX_LISTED] = [100, 1000];

/** The size of a service's box, and the distance between two, in pixels. */
const BOX = { width: 170, height: 62, column: 280, row: 96 };

async function showMap(state, signal) {
  fillForm(element("period"), state);
  const { services, calls } = await load(`api/map?${new URLSearchParams(period(state))}`, signal);
  const times = Object.fromEntries([...state].filter(([name]) => ["since", "from", "until"].includes(name)));
  if (!services.length) say("There are no spans in this time.");
  if (services.length > MAX_DRAWN) say(`The picture has only the ${MAX_DRAWN} busiest services.`);
  if (calls.length > MAX_LISTED) say(`The table has only the ${MAX_LISTED} most frequent calls.`);
  const busiest = (all, limit) => all.sort((a, b) => b.spans - a.spans).slice(0, limit);
  const nodes = new Map(busiest(services, MAX_DRAWN).map((it) => [it.name, it]));
  const edges = calls.filter((call) => nodes.has(call.from) && nodes.has(call.to));
  element("graph").replaceChildren(drawGraph(nodes, edges, times));
  element("calls").replaceChildren(...busiest(calls, MAX_LISTED).map((call) =>
    make("tr", {}, cell(service(call.from)), cell(service(call.to)),
      cell(count(call.spans), "number"), cell(count(call.errors), call.errors ? "number error" : "number"),
      cell(duration(call.p50_ns), "number"), cell(duration(call.p99_ns), "number"))));
}

/** Returns columns in which each service stands to the right of its callers, apart from cycles. */
function arrange(nodes, edges) {
  const callees = Map.groupBy(edges, (edge) => edge.from);
  const [order, seen] = [[], new Set()];
  const visit = (name) => {
    if (seen.has(name)) return;
    seen.add(name);
    callees.get(name)?.forEach((edge) => visit(edge.to));
    order.unshift(name);
  };
  const called = new Set(edges.map((edge) => edge.to));
  [...nodes.keys()].sort((a, b) => called.has(a) - called.has(b)).forEach(visit);
  const columns = [];
  for (const name of order) {
    const callers = edges.filter((edge) => edge.to === name).map((edge) => nodes.get(edge.from));
    const node = nodes.get(name);
    node.column = Math.max(-1, ...callers.map((caller) => caller.column ?? -1)) + 1;
    (columns[node.column] ??= []).push(node);
  }
  return columns;
}

function drawGraph(nodes, edges, times) {
  const columns = arrange(nodes, edges);
  const rows = Math.max(0, ...columns.map((column) => column.length));
  columns.forEach((column) => column.forEach((node, row) => {
    node.x = 4 + node.column * BOX.column;
    node.y = 50 + (row + (rows - column.length) / 2) * BOX.row;
  }));
  const most = Math.max(1, ...edges.map((edge) => edge.spans));
  const arrow = shape("marker", {
    id: "arrow", viewBox: "0 0 10 10", refX: 9, refY: 5, markerWidth: 11, markerHeight: 11,
    markerUnits: "userSpaceOnUse", orient: "auto",
  }, shape("path", { d: "M0 0L10 5L0 10z" }));
  const size = { width: columns.length * BOX.column, height: 70 + rows * BOX.row };
  return shape("svg", { ...size, role: "group", "aria-label": "The services and their calls" }, arrow,
    ...edges.map((edge) => drawCall(edge, nodes.get(edge.from), nodes.get(edge.to), most)),
    ...[...nodes.values()].map((node) => drawService(node, times)));
}

function drawCall(edge, from, to, most) {
  const way = Math.sign(to.column - from.column);
  // A call that skips a column bends around the boxes between. One that returns runs lower.
  const bend = Math.abs(to.column - from.column) > 1 ? -0.9 * way * BOX.row : 0;
  const height = BOX.height * (way > 0 ? 0.5 : 0.85);
  const a = [from.x + (way > 0 ? BOX.width : 0), from.y + height];
  const b = [to.x + (way > 0 ? -2 : BOX.width + 2), to.y + height];
  const pull = 50 * way;
  const d = `M${a}C${a[0] + pull} ${a[1] + bend} ${b[0] - pull} ${b[1] + bend} ${b}`;
  const line = shape("path", { d, "marker-end": "url(#arrow)", class: edge.errors ? "failed" : "" });
  line.style.strokeWidth = 1 + (2 * edge.spans) / most;
  const middle = { x: (a[0] + b[0]) / 2, y: (a[1] + b[1]) / 2 + 0.75 * bend - 6 };
  return shape("g", {}, line, shape("text", { ...middle, class: "note count" }, count(edge.spans)));
}

function drawService(node, times) {
  const line = (y, kind, text) => shape("text", { x: BOX.width / 2, y, class: kind }, text);
  const name = node.name.length > 19 ? `${node.name.slice(0, 18)}…` : node.name;
  const spans = `${count(node.spans)} ${node.inferred ? "call" : "span"}${node.spans === 1 ? "" : "s"}`;
  const errors = node.errors ? `, ${count(node.errors)} failed` : "";
  const box = shape("g", { transform: `translate(${node.x} ${node.y})` },
    shape("title", {}, node.inferred ? `${node.name} sends no spans; its callers name it` : node.name),
    shape("rect", { width: BOX.width, height: BOX.height, rx: 8, class: node.inferred ? "inferred" : "" }),
    line(20, "name", name), line(37, "note", spans + errors),
    line(52, "note", `median ${duration(node.p50_ns)}`));
  box.style.setProperty("--colour", colour(node.name));
  return node.inferred ? box : shape("a", { href: link({ service: node.name, ...times }) }, box);
}
