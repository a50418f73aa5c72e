/* global element, count, view, findVisible, choose */
/* exported findSpans */

/** Returns all that can be searched in a span, in small letters. */
function textOf(span) {
  const pairs = (values) => Object.entries(values).map(([key, value]) =>
    `${key}=${typeof value === "string" ? value : JSON.stringify(value)}`);
  span.text ??= [
    span.service, span.name, span.span_id, span.status_message, span.status === "error" ? "error=true" : "",
    ...pairs(span.attributes), ...pairs(view.trace.resources[span.resource]),
    ...span.events.flatMap((event) => [event.name, ...pairs(event.attributes)]),
  ].join("\n").toLowerCase();
  return span.text;
}

/** Marks the spans that have all words of the search, and returns them. */
function findSpans() {
  const words = element("find").value.toLowerCase().split(/\s+/).filter((word) => word);
  const found = view.trace.spans.filter((span) =>
    (span.isFound = words.length > 0 && words.every((word) => textOf(span).includes(word))));
  element("matches").value = words.length ? `${count(found.length)} of ${count(view.trace.spans.length)} spans` : "";
  element("previous").disabled = element("next").disabled = !found.length;
  return found;
}

/** Chooses the next match or the previous one. With a step of 0, it chooses the first one. */
function stepToMatch(step) {
  const found = findSpans();
  const at = found.indexOf(view.chosen);
  const span = found.at(at < 0 || step === 0 ? Math.min(step, 0) : (at + step) % found.length);
  if (span) {
    for (let above = span.parent; above; above = above.parent) above.isFolded = false;
    if (!span.isCritical) element("only-critical").checked = false;
    element("matches").value = `match ${count(found.indexOf(span) + 1)} of ${count(found.length)}`;
  }
  findVisible();
  if (span) choose(span);
}

element("find").oninput = () => stepToMatch(0);
element("find").onkeydown = (event) => {
  if (event.key === "Enter") stepToMatch(event.shiftKey ? -1 : 1);
};
element("previous").onclick = () => stepToMatch(-1);
element("next").onclick = () => stepToMatch(1);
