/* exported element, make, cell, heading, count, bytes, time, chart, showTimeline */
"use strict";

const element = (id) => document.getElementById(id);

/** Creates an element. Texts are never read as HTML, because keys can contain anything. */
function make(name, options = {}, ...children) {
  const made = Object.assign(document.createElement(name), options);
  made.append(...children);
  return made;
}

const cell = (text, kind = "") => make("td", { className: kind }, text);
const heading = (text, kind = "") => make("th", { className: kind }, text);
const count = (number) => number.toLocaleString("en");

function bytes(number) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; number >= 1024 && unit + 1 < units.length; unit++) number /= 1024;
  return `${number < 10 && unit ? number.toFixed(1) : Math.round(number)} ${units[unit]}`;
}

const time = (micros) => {
  const millis = micros / 1000;
  return `${millis < 10 ? millis.toFixed(2) : Math.round(millis)} ms`;
};

/** Draws one number of a history, for pages without the frame. Those within it have `plot`. */
function chart(title, history, index, format) {
  const values = history.map((record) => record[index]);
  const highest = Math.max(...values, 1);
  const last = history.at(-1)?.[0] ?? Date.now();
  const first = Math.min(history[0]?.[0] ?? last, last - 60_000);
  const span = last - first;
  const points = history.map((record) =>
    `${(100 * (record[0] - first)) / span} ${99 - (97 * record[index]) / highest}`);
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", "0 0 100 100");
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("aria-hidden", "true");
  const path = document.createElementNS(svg.namespaceURI, "path");
  path.setAttribute("d", points.length ? `M${points.join("L")}` : "");
  svg.append(path);
  const now = values.length ? format(values.at(-1)) : "none yet";
  const most = values.length ? `, at most ${format(Math.max(...values))}` : "";
  const axis = make("div", { className: "ticks" }, ...[0, span / 2, span].map((offset) =>
    make("time", {}, new Date(first + offset).toLocaleTimeString("en-GB"))));
  return make("figure", {}, make("figcaption", {}, `${title}: ${now}${most}`), svg, axis);
}

/** Shows the last events, the newest first. Each is a time and a text, in ascending order. */
function showTimeline(events) {
  const lines = events.slice(-20).reverse().map(([at, text]) =>
    make("li", {}, make("time", {}, new Date(at).toLocaleString("en-GB")), text));
  element("events").replaceChildren(...lines);
}
