/* global element, say, link, formValues, showSearch, showTrace, showMap */

let loading = new AbortController();

/** Shows the view that the address names, so that every view has a link. */
async function route() {
  loading.abort();
  loading = new AbortController();
  const state = new URLSearchParams(location.hash.slice(1));
  const views = { trace: showTrace, map: showMap, search: showSearch };
  const name = ["trace", "map"].find((key) => state.has(key)) ?? "search";
  Object.keys(views).forEach((id) => (element(id).hidden = id !== name));
  ["search", "map"].forEach((id) => element(`to-${id}`).setAttribute("aria-current", id === name));
  element("messages").replaceChildren();
  await views[name](state, loading.signal);
}

for (const [id, fixed] of [["conditions", []], ["jump", []], ["period", [["map", ""]]]]) {
  element(id).onsubmit = (event) => {
    event.preventDefault();
    const before = location.href;
    location.hash = link([...fixed, ...formValues(event.target)]);
    if (location.href === before) route();
  };
}

// A period begins either at a date or some time before now.
for (const { elements: { since, from } } of [element("conditions"), element("period")]) {
  since.oninput = () => (from.value = "");
  from.oninput = () => (since.value = "");
}

addEventListener("unhandledrejection", (event) => {
  event.preventDefault();
  if (event.reason.name !== "AbortError") say(event.reason.message, "error");
});
addEventListener("hashchange", route);
route();
