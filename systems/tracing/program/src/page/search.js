/* global element, make, cell, count, duration, moment, colour, service, load, link, fillForm, period, drawPlot */
/* exported showSearch */

const PAGE = 50;

/** The ascending order of each column. */
const ORDERS = new Map(Object.entries({
  start: (a, b) => a.start_ns - b.start_ns,
  root: (a, b) => a.service.localeCompare(b.service) || a.name.localeCompare(b.name),
  duration: (a, b) => a.duration_ns - b.duration_ns,
  spans: (a, b) => a.spans - b.spans,
  errors: (a, b) => a.errors - b.errors,
}));

/** The traces that are listed, by their IDs, and their order. */
const results = { traces: new Map(), column: "start", isAscending: false };

/** Shows the traces that match the conditions in the address. */
async function showSearch(state, signal) {
  fillForm(element("conditions"), state);
  const query = new URLSearchParams({ limit: PAGE, ...period(state) });
  for (const name of ["service", "name", "errors", "min_duration", "max_duration"]) {
    query.set(name, state.get(name) ?? "");
  }
  for (const pair of (state.get("attributes") ?? "").match(/(?:"[^"]*"|\S)+/g) ?? []) {
    query.append("attribute", pair.replace(/="(.*)"$/, "=$1"));
  }
  const found = (results.traces = new Map());
  const more = async () => {
    element("more").hidden = element("nothing").hidden = true;
    const wanted = found.size + PAGE;
    // A collector ends a long scan early, so a page may have fewer traces.
    do {
      const page = await load(`api/search?${query}`, signal);
      page.traces.forEach((trace) => found.set(trace.trace_id, trace));
      query.set("next", page.next ?? "");
      listTraces();
    } while (query.get("next") && found.size < wanted);
    element("more").hidden = !query.get("next");
    element("nothing").hidden = found.size > 0;
    const which = query.get("next") ? `The newest ${count(found.size)}` : `All ${count(found.size)}`;
    element("listed").textContent = `${which} matching traces, by duration and start. Rings mark those with errors.`;
  };
  listTraces();
  element("more").onclick = more;
  await more();
  suggest("services", (await load("api/services", signal)).services);
  await suggestOperations();
}

function suggest(list, values) {
  element(list).replaceChildren(...values.map((value) => make("option", { value })));
}

/** Offers the operations of the chosen service. Any other name can be typed, so no warning shows. */
async function suggestOperations() {
  const input = element("conditions").elements.service;
  const service = input.value;
  const found = service && (await load(`api/operations?${new URLSearchParams({ service })}`, null, false));
  if (input.value === service) suggest("operations", found ? found.operations : []);
}

function listTraces() {
  const traces = [...results.traces.values()];
  const longest = traces.reduce((most, trace) => Math.max(most, trace.duration_ns), 1);
  const [order, sign] = [ORDERS.get(results.column), results.isAscending ? 1 : -1];
  const rows = traces.sort((a, b) => sign * order(a, b) || b.start_ns - a.start_ns).map((trace) => {
    const root = make("a", { href: link({ trace: trace.trace_id }) },
      `${trace.service}: ${trace.name}`);
    const bar = make("div");
    bar.style.width = `${(100 * trace.duration_ns) / longest}%`;
    bar.style.background = colour(trace.service);
    const all = Object.keys(trace.services);
    const services = all.slice(0, 8).map((name) => service(name));
    return make("tr", {}, cell(moment(trace.start_ns)), cell(root, "value"),
      cell(duration(trace.duration_ns), "number"), cell(bar, "length"),
      cell(count(trace.spans), "number"), cell(trace.errors || "", "number error"),
      make("td", {}, ...services, all.length > 8 ? `and ${all.length - 8} more` : ""));
  });
  element("traces").replaceChildren(...rows);
  const direction = results.isAscending ? "ascending" : "descending";
  for (const button of element("results").querySelectorAll("th button")) {
    button.parentNode.ariaSort = button.value === results.column ? direction : null;
  }
  element("scatter").hidden = !traces.length;
  element("plot").replaceChildren(traces.length ? drawPlot(traces) : "");
}

element("conditions").elements.service.onchange = suggestOperations;
for (const button of element("results").querySelectorAll("th button")) {
  button.onclick = () => {
    // Numbers begin with the largest, and names with the first letter.
    results.isAscending = button.value === results.column ? !results.isAscending : button.value === "root";
    results.column = button.value;
    listTraces();
  };
}
