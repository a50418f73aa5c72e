/* global element, make, heading, count, bytes */
/* exported showHealth, showFailure, poll, getJson, fillTable, stateLabel, refreshContent, view,
   update, showVerdict, REQUEST_TIMEOUT */
"use strict";

/** The milliseconds between two requests for the same thing. */
const POLL_INTERVAL = 2000;

/** The milliseconds for a response. A node closes a connection after 10 s. */
const REQUEST_TIMEOUT = 9500;

const TITLE = document.title;

const VERDICTS = { critical: "Critical", warning: "Degraded", passing: "Healthy" };

/** Returns the name of the view in the URL: `internals` for `#internals`, or `` for the overview. */
function view() {
  const name = location.hash.slice(1).split("/")[0];
  const views = [...document.querySelectorAll("[data-view]")].map((it) => it.dataset.view);
  return views.includes(name) ? name : "";
}

function showView() {
  const name = view();
  for (const part of document.querySelectorAll("[data-view]")) {
    part.hidden = part.dataset.view !== name;
  }
  let isFirstTab = false;
  for (const tab of element("tabs").children) {
    const isCurrent = tab.pathname === location.pathname && tab.hash.slice(1) === name;
    tab.ariaCurrent = isCurrent ? "page" : null;
    isFirstTab ||= isCurrent && !tab.previousElementSibling;
  }
  element("figures").hidden = !isFirstTab;
}

/** Replaces the children of an element, unless that changes nothing or disturbs the user in it. */
function update(parent, ...children) {
  const selection = getSelection();
  const isSelected = !selection.isCollapsed && parent.contains(selection.anchorNode);
  const isTyping = document.activeElement.matches("input") && parent.contains(document.activeElement);
  const isSame = children.length === parent.childNodes.length
    && children.every((child, index) => child.isEqualNode(parent.childNodes[index]));
  if (!isSelected && !isTyping && !isSame) parent.replaceChildren(...children);
}

/** Fills a table. A title that begins with `#` is that of numbers. A cell is a text or an element. */
function fillTable(table, titles, rows) {
  const kind = (index) => (titles[index].startsWith("#") ? "number" : "");
  const head = make("tr", {}, ...titles.map((title, index) => heading(title.replace("#", ""), kind(index))));
  const lines = rows.map((cells) => make("tr", {}, ...cells.map((content, index) =>
    make("td", { className: kind(index) }, ...[content].flat()))));
  update(table, ...(rows.length ? [head, ...lines] : []));
}

/** Returns a text with the colour and the mark of `passing`, `warning`, `critical` or `notice`. */
const stateLabel = (tone, text = tone) => make("span", { className: `state ${tone}` }, text);

function findingItem({ severity, summary, advice, link }) {
  const item = make("li", {}, stateLabel(severity, summary));
  // Other nodes send findings too, so a link must stay within this console.
  if (/^(#|[a-z]+$)/.test(link ?? "")) item.append(make("a", { href: link }, "Details"));
  for (const { text, command } of advice) {
    item.append(make("p", {}, `${text} `, command ? make("code", { className: "command" }, command) : ""));
  }
  return item;
}

function showVerdict(tone, verdict, summary, findings = []) {
  element("health").className = tone;
  update(element("verdict"), new Text(verdict));
  update(element("summary"), new Text(summary));
  update(element("findings"), ...findings.map(findingItem));
  document.title = ["", "passing"].includes(tone) ? TITLE : `${verdict}: ${TITLE}`;
}

function markStale(isStale) {
  for (const part of document.querySelectorAll("main, #figures")) part.classList.toggle("stale", isStale);
}

/** Says whether the system is healthy, what is wrong and what helps, and shows its figures. */
function showHealth({ summary, findings, figures }) {
  const tone = ["critical", "warning"].find((it) => findings.some(({ severity }) => severity === it));
  showVerdict(tone ?? "passing", VERDICTS[tone ?? "passing"], summary, findings);
  update(element("figures"), ...figures.map(({ label, value, is_size }) =>
    make("div", {}, make("dt", {}, label), make("dd", {}, is_size ? bytes(value) : count(value)))));
  markStale(false);
}

/** Says that the page has lost its node. */
function showFailure(reason = "This node does not respond.") {
  const text = "The page shows its last state. Start the node again, or open the console of another one.";
  showVerdict("critical", "No connection", "", [{ severity: "critical", summary: reason, advice: [{ text }] }]);
  markStale(true);
}

/**
 * Runs a refresh again and again while the page is visible, and at once in a new view. Returns a
 * function that runs it at once.
 */
function poll(refresh) {
  let timer;
  let isRunning = false;
  let isDue = false;
  async function run() {
    isDue = isRunning;
    if (isRunning) return;
    clearTimeout(timer);
    isRunning = true;
    try {
      await refresh();
    } catch (error) {
      showFailure(error.cause ? `This node answers with the error ${error.cause}: ${error.message}` : undefined);
    }
    isRunning = false;
    if (isDue || !document.hidden) timer = setTimeout(run, isDue ? 0 : POLL_INTERVAL);
  }
  addEventListener("hashchange", run);
  document.addEventListener("visibilitychange", run);
  run();
  return run;
}

/** Fetches a path. The header tells the node that no password dialog should open. */
function get(path) {
  // A URL with a login in it cannot be fetched.
  const url = new URL(path, location.origin + location.pathname);
  const headers = { "x-requested-with": "fetch" };
  return fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(REQUEST_TIMEOUT) });
}

/** Returns the JSON at a path. An integer above 2^53 keeps every digit. */
async function getJson(path) {
  const response = await get(path);
  if (!response.ok) throw new Error(await response.text(), { cause: response.status });
  const exactly = (_, value, context) =>
    (Math.abs(value) > Number.MAX_SAFE_INTEGER && /^-?\d+$/.test(context?.source) ? BigInt(context.source) : value);
  return JSON.parse(await response.text(), exactly);
}

function showTimes(parent) {
  for (const time of parent.querySelectorAll("time[data-millis]")) {
    time.textContent = new Date(Number(time.dataset.millis)).toLocaleString("en-GB");
  }
}

/** Replaces the content of this page by that of the page at a path, which the node has rendered. */
async function refreshContent(path) {
  const response = await get(path);
  const text = await response.text();
  // Otherwise the page would go on showing the health that it has last carried.
  if (!response.ok && "health" in element("content").dataset) throw new Error(text, { cause: response.status });
  const fresh = response.ok && new DOMParser().parseFromString(text, "text/html").getElementById("content");
  if (!fresh) {
    const link = make("a", { href: path }, "Open the page");
    update(element("content"), make("p", { className: "note locked" }, response.ok ? "" : text, link));
    return;
  }
  const page = path.split("?")[0];
  for (const link of fresh.querySelectorAll("a[href^='?']")) {
    link.setAttribute("href", page + link.getAttribute("href"));
  }
  for (const form of fresh.querySelectorAll("form")) form.setAttribute("action", page);
  showTimes(fresh);
  Object.assign(element("content").dataset, fresh.dataset);
  update(element("content"), ...fresh.childNodes);
  showView();
}

addEventListener("hashchange", showView);
showView();
showTimes(document);
