/* global element, make, cell, count, duration, moment, colour, service, load, link */
/* exported showSearch */

const PAGE = 50;

/** Shows the traces that match the conditions in the address. */
async function showSearch(state, signal) {
  const query = new URLSearchParams({ limit: PAGE });
  for (const input of element("conditions").querySelectorAll("input")) {
    const value = state.get(input.name) ?? "";
    if (input.type === "checkbox") input.checked = value === "true";
    else input.value = value;
    if (input.name !== "attributes") query.set(input.name, value);
  }
  for (const pair of (state.get("attributes") ?? "").match(/(?:"[^"]*"|\S)+/g) ?? []) {
    query.append("attribute", pair.replace(/="(.*)"$/, "=$1"));
  }
  const found = new Map();
  const more = async () => {
    element("more").hidden = element("nothing").hidden = true;
    const wanted = found.size + PAGE;
    // A collector ends a long scan early, so a page may have fewer traces.
    do {
      const page = await load(`api/search?${query}`, signal);
      page.traces.forEach((trace) => found.set(trace.trace_id, trace));
      query.set("next", page.next ?? "");
      listTraces([...found.values()]);
    } while (query.get("next") && found.size < wanted);
    element("more").hidden = !query.get("next");
    element("nothing").hidden = found.size > 0;
  };
  listTraces([]);
  element("more").onclick = more;
  await more();
  const { services } = await load("api/services", signal);
  element("services").replaceChildren(...services.map((value) => make("option", { value })));
}

function listTraces(traces) {
  const longest = traces.reduce((most, trace) => Math.max(most, trace.duration_ns), 1);
  const rows = traces.sort((a, b) => b.start_ns - a.start_ns).map((trace) => {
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
}
