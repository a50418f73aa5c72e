/* global element, make */
/* exported duration, moment, colour, service, say, load, link, shape, formValues, fillForm, period */

/** Returns a duration in nanoseconds with about three digits. */
function duration(nanos) {
  const size = Math.abs(nanos);
  const units = [["s", 1e9], ["ms", 1e6], ["µs", 1e3]];
  const [unit, scale] = units.find(([, scale]) => size >= scale) ?? ["ns", 1];
  const digits = scale === 1 ? 0 : (size / scale < 100) + (size / scale < 10);
  return `${(nanos / scale).toFixed(digits)} ${unit}`;
}

function moment(nanos) {
  const date = new Date(nanos / 1e6);
  return `${date.toLocaleString("sv")}.${String(date.getMilliseconds()).padStart(3, "0")}`;
}

const colours = new Map();

/** Returns the colour of a service. The golden angle keeps the hues of any number apart. */
function colour(name) {
  if (!colours.has(name)) colours.set(name, (255 + 137.5 * colours.size) % 360);
  const hue = colours.get(name);
  return `light-dark(oklch(0.74 0.13 ${hue}), oklch(0.58 0.12 ${hue}))`;
}

function service(name, text = name) {
  const label = make("span", { className: "service", title: name }, text);
  label.style.setProperty("--colour", colour(name));
  return label;
}

/** Shows a warning or an error once. */
function say(text, className = "") {
  const messages = element("messages");
  if ([...messages.children].some((it) => it.textContent === text)) return;
  messages.append(make("p", { className }, text));
}

/** Returns the JSON at a path, and shows its warnings. Integers above 2^53 become exact strings. */
async function load(path, signal, showsWarnings = true) {
  // A URL with a login in it cannot be fetched.
  const response = await fetch(new URL(path, location.origin + location.pathname), { signal });
  const exact = (_, value, context) =>
    Number.isInteger(value) && !Number.isSafeInteger(value) ? (context?.source ?? value) : value;
  const json = JSON.parse(await response.text(), exact);
  if (!response.ok) throw new Error(json.error);
  if (showsWarnings) json.warnings.forEach((text) => say(text));
  return json;
}

/** Returns the address of a view. */
const link = (values) => `#${new URLSearchParams(values)}`;

function shape(name, attributes, ...children) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", name);
  Object.entries(attributes).forEach(([key, value]) => made.setAttribute(key, value));
  made.append(...children);
  return made;
}

const isDate = (input) => input.type === "datetime-local";

/** Returns the fields of a form. Dates are in UTC, so that a link means the same everywhere. */
function formValues(form) {
  return [...new FormData(form)].filter(([, value]) => value !== "").map(([name, value]) =>
    [name, isDate(form.elements[name]) ? new Date(value).toISOString() : value]);
}

function fillForm(form, state) {
  for (const input of form.querySelectorAll("input")) {
    const value = state.get(input.name) ?? "";
    if (input.type === "checkbox") input.checked = value === "true";
    else if (isDate(input) && value) input.value = new Date(value).toLocaleString("sv").replace(" ", "T");
    else input.value = value;
  }
}

/** Returns the parameters of the API for the time that a view covers. */
const period = (state) => ({ since: state.get("from") ?? state.get("since") ?? "", until: state.get("until") ?? "" });
