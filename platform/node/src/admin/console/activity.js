/* global element, make, cell, heading, count, time */
/* exported showActivity */

/** The meaning of the spans that every system has, by the start of their names. */
const STAGES = [
  ["queue", "waits for the event loop"],
  ["routing", "goes to the leader, until the news of its commit returns"],
  ["leader", "is proposed, until it is committed"],
  ["log", "is written to the disk and synced"],
  ["replicate", "goes to a replica, until that acknowledges it"],
  ["replica", "is accepted"],
  ["quorum", "waits until enough nodes have it"],
  ["commit", "is marked as committed"],
  ["state machine", "is applied"],
  ["response", "returns to the thread of the connections"],
  ["exchange", "waits for the response of a peer"],
  ["message", "goes to a peer, with no traced response"],
];

/** The kind of request that the user has chosen. Without one, the longest path is shown. */
let chosenKind = "";

/** Draws a trace as a waterfall: one row for each span, over a common time axis. */
function waterfall(trace, nameOf) {
  const total = Math.max(trace.spans[0].duration, 1);
  const percent = (micros) => `${Math.min((100 * micros) / total, 100)}%`;
  const nodes = [...new Set(trace.spans.map((span) => span.node))];
  const rows = trace.spans.map((span) => {
    const label = cell(span.depth ? span.name : `client: ${span.name}`, span.has_failed ? "error" : "");
    label.style.paddingLeft = `${span.depth * 0.8}rem`;
    const bar = make("i", { className: `stage${nodes.indexOf(span.node) % 3}` });
    Object.assign(bar.style, { left: percent(span.start), width: percent(span.duration) });
    const title = STAGES.find(([name]) => span.name.startsWith(name))?.[1];
    return make("tr", { title: title ? `The request ${title}.` : "" }, label, cell(nameOf(span.node)),
      cell(time(span.duration), "number"), make("td", { className: "track" }, make("div", {}, bar)));
  });
  const axis = make("div", { className: "ticks" },
    ...[0, total / 2, total].map((micros) => make("span", {}, time(micros))));
  return make("table", { className: "waterfall" }, make("tr", {}, heading("span"), heading("node"),
    heading("time", "number"), make("th", { className: "track" }, axis)), ...rows);
}

function showPaths(traces, nameOf) {
  const kindOf = (trace) => trace.spans[0].name;
  const longest = traces.toSorted((one, other) => other.spans.length - one.spans.length)[0];
  const trace = traces.find((it) => kindOf(it) === chosenKind) ?? longest;
  if (!trace) {
    element("paths").replaceChildren(make("p", { className: "note" }, "No client has called this node yet."));
    return;
  }
  const buttons = traces.map(kindOf).sort().map((kind) => make("button", {
    ariaPressed: kind === kindOf(trace),
    onclick: () => {
      chosenKind = kind;
      showPaths(traces, nameOf);
    },
  }, kind));
  const note = `This is the last recorded one, from ${new Date(trace.at).toLocaleTimeString("en-GB")}.`
    + (trace.id ? ` Its trace is ${trace.id}.` : "");
  element("paths").replaceChildren(make("div", { className: "kinds" }, ...buttons),
    make("div", { className: "wide" }, waterfall(trace, nameOf)), make("p", { className: "note" }, note));
}

/** Shows the last traces of this node, and the messages that its timers send. */
function showActivity({ traces, periodic }, nameOf) {
  showPaths(traces, nameOf);
  const rows = periodic.filter(([, , , age]) => age < 60_000).map(([peer, kind, sent, age]) =>
    make("tr", {}, cell(kind), cell(nameOf(peer)), cell(count(sent), "number"),
      cell(`${(age / 1000).toFixed(1)} s`, "number")));
  const head = make("tr", {}, heading("message"), heading("to"), heading("sent", "number"),
    heading("age", "number"));
  element("periodic").replaceChildren(...(rows.length ? [head, ...rows]
    : [make("tr", {}, cell("This node only answers. Its timers have sent nothing for a minute.", "note"))]));
}
