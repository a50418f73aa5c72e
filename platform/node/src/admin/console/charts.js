/* global make */
/* exported plot, rate, latency, COLOURS */

const COLOURS = {
  blue: "var(--first)", amber: "var(--warning)", green: "var(--third)", red: "var(--error)",
};

/** Returns a number with at most three digits. */
const rate = (number) => number.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });

function latency(micros) {
  if (micros >= 1e6) return `${rate(micros / 1e6)} s`;
  return micros >= 1e3 ? `${rate(micros / 1e3)} ms` : `${rate(micros)} µs`;
}

function shape(name, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  made.append(...children);
  return made;
}

const clock = (at, hasSeconds) =>
  new Date(at).toLocaleTimeString("en-GB", { timeStyle: hasSeconds ? "medium" : "short" });

/** Returns round values from 0 to at least `highest`. Those of sizes are round in binary units. */
function valueTicks(highest, isSize) {
  const unit = isSize ? 1024 ** Math.floor(Math.log2(highest) / 10) : 1;
  const rough = highest / unit / 4;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = Math.max(1, unit * power * [1, 2, 5, 10].find((factor) => factor * power >= rough));
  return Array.from({ length: Math.ceil(highest / step) + 1 }, (_, index) => index * step);
}

/** Returns four to five whole minutes in a period. */
function timeTicks(from, to) {
  const step = 60_000 * ([1, 3].find((minutes) => to - from <= 5 * 60_000 * minutes) ?? 15);
  const first = Math.ceil(from / step) * step;
  return Array.from({ length: Math.floor((to - first) / step) + 1 }, (_, index) => first + index * step);
}

/** Returns the path through some points. It has a gap where one is missing, and dots for lone ones. */
function line(points, { value, colour }, step, x, y) {
  const known = points.filter((point) => Number.isFinite(value(point)));
  const follows = (index) => index in known && index > 0 && known[index].at - known[index - 1].at < 1.9 * step;
  const place = (point) => `${x(point.at).toFixed(2)} ${y(value(point)).toFixed(2)}`;
  const joined = known.map((point, index) => (follows(index) ? "L" : "M") + place(point));
  const lone = known.filter((_, index) => !follows(index) && !follows(index + 1));
  const style = `--colour: ${colour}`;
  return [shape("path", { d: joined.join(""), style }),
    shape("path", { d: lone.map((point) => `M${place(point)}h0.01`).join(""), style, class: "dots" })];
}

/**
 * Draws series over time, with both axes. Each series has a `label`, a `colour`, and a function for
 * the `value` of a point. The legend has the last values, or those under the pointer.
 */
function plot(title, { from, to, step, points }, series, format, isSize = false) {
  const shown = points.filter((point) => point.at >= from);
  const values = series.flatMap(({ value }) => shown.map(value)).filter(Number.isFinite);
  const ticks = valueTicks(Math.max(1, ...values), isSize);
  const x = (at) => (100 * (at - from)) / (to - from);
  const y = (value) => 100 - (100 * value) / ticks.at(-1);
  const cursor = shape("line", { y2: "100%", class: "cursor", visibility: "hidden" });
  const svg = shape("svg", { role: "img", "aria-label": title },
    ...(values.length ? ticks : [0]).flatMap((value) => [
      shape("line", { x2: "100%", y1: `${y(value)}%`, y2: `${y(value)}%` }),
      shape("text", { x: -7, y: `${y(value)}%`, dy: 4, "text-anchor": "end", class: "value" }, value ? format(value) : "0"),
    ]),
    ...timeTicks(from, to).flatMap((at) => [
      shape("line", { x1: `${x(at)}%`, x2: `${x(at)}%`, y1: "100%", y2: "104%" }),
      shape("text", { x: `${x(at)}%`, y: "100%", dy: 18, "text-anchor": "middle", class: "time" }, clock(at)),
    ]),
    shape("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
      ...series.toReversed().flatMap((one) => line(shown, one, step, x, y))),
    values.length ? cursor : shape("text", { x: "50%", y: "50%", "text-anchor": "middle" }, "none in this time"));
  const legend = make("ul");
  const moment = make("small");
  function describe(point, isChosen) {
    legend.replaceChildren(...series.map(({ label, colour, value }) => {
      const number = point && value(point);
      return make("li", { style: `--colour: ${colour}` }, `${label} ${Number.isFinite(number) ? format(number) : "–"}`);
    }));
    moment.textContent = isChosen ? ` at ${clock(point.at, true)}` : "";
    cursor.setAttribute("visibility", isChosen ? "visible" : "hidden");
    for (const end of ["x1", "x2"]) cursor.setAttribute(end, `${x(point?.at ?? from)}%`);
  }
  const area = make("div", { className: "area" }, svg);
  area.onpointerleave = () => describe(shown.at(-1), false);
  area.onpointermove = ({ clientX }) => {
    const { left, width } = area.getBoundingClientRect();
    const distance = (point) => Math.abs(x(point.at) - (100 * (clientX - left)) / width);
    if (shown.length) describe(shown.toSorted((one, other) => distance(one) - distance(other))[0], true);
  };
  describe(shown.at(-1), false);
  return make("figure", { className: "plot" }, make("figcaption", {}, title, moment), legend, area);
}
