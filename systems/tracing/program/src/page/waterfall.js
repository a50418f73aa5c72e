/* global element, make, count, duration, moment, colour, service, load, link, findSpans */
/* exported showTrace */

/** The height of a row in pixels. Only the visible rows exist, so a trace can be large. */
const ROW = 26;

/** The trace that is shown: its visible spans, the chosen one, and the range of the axis. */
const view = { trace: null, visible: [], chosen: null, range: [0, 1] };

async function showTrace(state, signal) {
  const id = encodeURIComponent(state.get("trace").trim());
  const isRaw = state.has("raw");
  element("trace").hidden = true;
  const trace = await load(`api/traces/${id}?adjust_clocks=${!isRaw}`, signal);
  const [root] = trace.spans;
  const ancestors = [];
  for (const span of trace.spans) {
    [span.offset_ns, span.duration_ns] = [Number(span.offset_ns), Number(span.duration_ns)];
    ancestors[span.depth] = span;
    span.parent = ancestors[span.depth - 1];
    if (span.parent) span.parent.hasChildren = true;
    // Walks up only until a marked span, so all spans together take linear time.
    for (let at = span.depth; span.critical_ns > 0 && at >= 0 && !ancestors[at].isCritical; at--) {
      ancestors[at].isCritical = true;
    }
  }
  const wanted = trace.spans.find((span) => span.span_id === state.get("span"));
  view.trace = trace;
  element("title").textContent = `${root.service}: ${root.name}`;
  const sums = criticalTimes(trace.spans);
  const [own, all] = [root, trace].map((it) => duration(it.duration_ns));
  const length = own === all ? own : `${own}, and ${all} with all spans`;
  element("facts").textContent = [moment(trace.start_ns), length,
    `spans: ${count(trace.spans.length)}`, `services: ${sums.length}`, trace.trace_id].join(" · ");
  showShares(sums);
  element("download").href = `api/traces/${id}?format=otlp`;
  element("raw").checked = isRaw;
  element("raw").onchange = () => {
    location.hash = link({ trace: trace.trace_id, ...(isRaw ? {} : { raw: true }) });
  };
  element("trace").hidden = false;
  element("find").value = state.get("find") ?? "";
  const [match] = findSpans();
  view.chosen = wanted ?? match ?? root;
  findVisible();
  zoom(null);
  choose(view.chosen);
}

/** Returns each service with its time on the critical path, the longest first. */
function criticalTimes(spans) {
  const sums = new Map();
  for (const span of spans) {
    colour(span.service);
    sums.set(span.service, (sums.get(span.service) ?? 0) + Number(span.critical_ns));
  }
  return [...sums].sort((a, b) => b[1] - a[1]);
}

function showShares(sums) {
  const total = sums.reduce((sum, [, nanos]) => sum + nanos, 0);
  const parts = sums.filter(([, nanos]) => nanos > 0).slice(0, 12);
  element("shares").replaceChildren(...parts.map(([name, nanos]) => {
    const part = make("span", { title: name });
    Object.assign(part.style, { width: `${(100 * nanos) / total}%`, background: colour(name) });
    return part;
  }));
  const items = parts.map(([name, nanos]) =>
    make("li", {}, service(name), `${duration(nanos)} (${Math.round((100 * nanos) / total)} %)`));
  element("legend").replaceChildren(make("li", { className: "note" }, "Critical path:"), ...items);
}

function findVisible() {
  const onlyCritical = element("only-critical").checked;
  let folded = Infinity;
  view.visible = view.trace.spans.filter((span) => {
    if (span.depth > folded) return false;
    folded = span.isFolded ? span.depth : Infinity;
    return span.isCritical || !onlyCritical;
  });
  element("rows").style.height = `${ROW * view.visible.length}px`;
  drawRows();
}

function zoom(span) {
  const length = Math.max(span?.duration_ns ?? view.trace.duration_ns, 1);
  view.range = [span?.offset_ns ?? 0, length];
  element("unzoom").hidden = !span;
  element("axis").replaceChildren(...[0, 25, 50, 75, 100].map((percent) => {
    const label = make("small", {}, duration(Math.round(view.range[0] + (length * percent) / 100)));
    Object.assign(label.style, percent < 100 ? { left: `${percent}%` } : { right: 0 });
    return label;
  }));
  drawRows();
}

function drawRows() {
  const first = Math.max(Math.floor(element("scroller").scrollTop / ROW) - 10, 0);
  const spans = view.visible.slice(first, first + Math.ceil(innerHeight / ROW) + 20);
  element("rows").replaceChildren(...spans.map((span, at) => drawRow(span, first + at)));
}

function drawRow(span, index) {
  const place = (nanos) => Math.min(Math.max((100 * (nanos - view.range[0])) / view.range[1], -1), 101);
  const mark = (className, from, to) => {
    const made = make("i", { className });
    made.style.left = `${place(from)}%`;
    if (to !== undefined) made.style.width = `${place(to) - place(from)}%`;
    return made;
  };
  const [start, end] = [span.offset_ns, span.offset_ns + span.duration_ns];
  const hasFailed = span.status === "error";
  const label = make("small", {}, duration(span.duration_ns));
  if (place(end) < 88) label.style.left = `${Math.max(place(end), 0)}%`;
  else if (place(start) > 12) label.style.right = `${100 - Math.min(place(start), 100)}%`;
  else {
    // A long span has room only within its bar.
    label.className = "within";
    label.style.right = `${101 - Math.min(place(end), 100)}%`;
  }
  const track = make("div", { className: "track" },
    mark(hasFailed ? "span failed" : "span", start, end),
    ...span.critical_path.slice(0, 2000).map(([from, to]) => mark("stripe", from, to)),
    ...span.events.slice(0, 200).map((event) => mark("event", event.offset_ns)), label);
  track.style.setProperty("--colour", colour(span.service));
  const sign = span.hasChildren ? (span.isFolded ? "▸" : "▾") : "";
  const name = make("span", { title: `${span.name}, ${duration(span.duration_ns)}` },
    make("b", { className: "fold" }, sign), service(span.service),
    make("span", { className: hasFailed ? "error" : "" }, span.name), span.flaw ? " ⚠" : "");
  name.style.paddingLeft = `min(${0.8 * span.depth}rem, 45%)`;
  const row = make("div", { className: span === view.chosen ? "row chosen" : "row" }, name, track);
  row.classList.toggle("found", span.isFound);
  row.style.top = `${ROW * index}px`;
  row.onclick = (event) => {
    if (event.target.className === "fold") fold(span, !span.isFolded);
    else if (event.detail === 2) zoom(span);
    else choose(span);
  };
  return row;
}

function fold(span, isFolded) {
  span.isFolded = isFolded;
  findVisible();
}

/** Shows the details of a span, and scrolls to it. */
function choose(span) {
  view.chosen = span;
  const [scroller, top] = [element("scroller"), ROW * view.visible.indexOf(span)];
  scroller.scrollTop = Math.min(Math.max(scroller.scrollTop, top + ROW - scroller.clientHeight), top);
  drawRows();
  const shown = (value) => (typeof value === "string" ? value : JSON.stringify(value));
  const section = (title, values) => {
    const pairs = Object.entries(values).filter(([, value]) => value !== undefined);
    const list = make("dl");
    pairs.forEach(([key, value]) => list.append(make("dt", {}, key), make("dd", {}, shown(value))));
    return make("section", {}, make("h3", {}, title), list);
  };
  const dropped = Object.entries(span.dropped).filter(([, number]) => number > 0);
  const sections = [
    section(span.name, {
      service: span.service, kind: span.kind, status: `${span.status} ${span.status_message}`,
      start: `+${duration(span.offset_ns)}`, duration: duration(span.duration_ns),
      critical: duration(span.critical_ns), ID: span.span_id,
      "moved by": span.shift_ns ? duration(span.shift_ns) : undefined,
      flaw: span.flaw?.replace("_", " "),
      library: `${span.scope.name} ${span.scope.version}`.trim() || undefined,
      ...Object.fromEntries(dropped.map(([kind, number]) => [`dropped ${kind}`, number])),
    }),
    Object.keys(span.attributes).length ? section("Attributes", span.attributes) : "",
    ...span.events.slice(0, 1000).map((event) =>
      section(`${event.name} at +${duration(event.offset_ns)}`, event.attributes)),
    ...span.links.slice(0, 1000).map((other) => section(
      make("a", { href: link({ trace: other.trace_id, span: other.span_id }) }, "Linked span"),
      other.attributes)),
    section("Resource", view.trace.resources[span.resource]),
  ];
  element("details").replaceChildren(...sections);
}

element("scroller").onscroll = drawRows;
element("only-critical").onchange = findVisible;
element("unzoom").onclick = () => zoom(null);
element("scroller").onkeydown = (event) => {
  const step = (by) => choose(view.visible[view.visible.indexOf(view.chosen) + by] ?? view.chosen);
  const action = {
    ArrowDown: () => step(1),
    ArrowUp: () => step(-1),
    ArrowLeft: () => fold(view.chosen, true),
    ArrowRight: () => fold(view.chosen, false),
    Enter: () => zoom(view.chosen),
    Escape: () => zoom(null),
  }[event.key];
  if (action) event.preventDefault();
  action?.();
};
