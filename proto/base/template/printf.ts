// The printf function of templates: Go's common verbs, with flags, width and precision.

import { formatValue, joined, widthOf } from "./values.ts";

const DIRECTIVE = /%(?<flags>[-+ 0]{0,4})(?<width>[1-9]\d*)?(?:\.(?<precision>\d+))?(?<verb>[svqtdboxXcf%])/g;
const BASES: Readonly<Record<string, number>> = { d: 10, b: 2, o: 8, x: 16, X: 16 };

export function printf(format: string, values: readonly unknown[]): string {
  return joined(pieces(format, values), "");
}

function* pieces(format: string, values: readonly unknown[]): Generator<string> {
  let [position, next] = [0, 0];
  for (const { 0: directive, groups = {}, index } of format.matchAll(DIRECTIVE)) {
    yield format.slice(position, index);
    position = index + directive.length;
    const { flags = "", width = 0, precision, verb = "" } = groups;
    if (verb === "%") {
      yield "%";
      continue;
    }
    const value = values[next++];
    const text = converted(value, verb, precision === undefined ? undefined : widthOf(precision));
    const sign = typeof value === "number" && value >= 0 && flags.includes("+") && verb !== "v" ? "+" : "";
    yield padded(sign + text, widthOf(width), flags);
  }
  yield format.slice(position);
}

function converted(value: unknown, verb: string, precision: number | undefined): string {
  if (verb === "f") return Number(value).toFixed(Math.min(precision ?? 6, 20));
  const base = BASES[verb];
  if (typeof value === "number" && Number.isInteger(value)) {
    if (verb === "c" && value >= 0 && value <= 0x10ffff) return String.fromCodePoint(value);
    if (base !== undefined) {
      const digits = Math.abs(value)
        .toString(base)
        .padStart(precision ?? 0, "0");
      return (value < 0 ? "-" : "") + inCaseOf(verb, digits);
    }
  }
  const text = formatValue(value).slice(0, precision);
  if (base === 16) return inCaseOf(verb, Buffer.from(text).toString("hex"));
  return verb === "q" ? JSON.stringify(text) : text;
}

function inCaseOf(verb: string, digits: string): string {
  return verb === "X" ? digits.toUpperCase() : digits;
}

function padded(text: string, width: number, flags: string): string {
  if (flags.includes("-")) return text.padEnd(width);
  if (!flags.includes("0")) return text.padStart(width);
  const sign = /^[+-](?=\d)/.exec(text)?.[0] ?? "";
  return sign + text.slice(sign.length).padStart(width - sign.length, "0");
}
