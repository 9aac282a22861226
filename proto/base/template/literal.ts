// Reads Go's string, character, number and boolean literals.

import { invalid } from "./syntax.ts";

const ESCAPES: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
  '"': '"',
  "'": "'",
  "/": "/",
};
/** Consecutive byte escapes match together, because they may form one UTF-8 character. */
const ESCAPE =
  /((?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+)|\\(?:u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|(.))/gs;

/** Returns undefined if the token is not a literal. Throws InvalidArgument if it is an invalid one. */
export function literalOf(token: string): string | number | boolean | null | undefined {
  if (token.startsWith("`")) return token.slice(1, -1).replaceAll("\r", "");
  if (token.startsWith('"')) return unquoted(token);
  if (token.startsWith("'")) return characterOf(token);
  if (/^[+-]?\.?\d/.test(token)) return numberOf(token);
  if (token === "true" || token === "false") return token === "true";
  return token === "nil" ? null : undefined;
}

function unquoted(token: string): string {
  return token.slice(1, -1).replace(ESCAPE, (escape, bytes?: string, short?: string, long?: string, name?: string) => {
    if (bytes !== undefined) return Buffer.from(bytes.split("\\").slice(1).map(byteOf)).toString();
    const text = name === undefined ? String.fromCodePoint(Number(`0x${short ?? long}`)) : ESCAPES[name];
    if (text === undefined) throw invalid(`invalid escape ${escape} in a string: write \\\\ for a backslash`);
    return text;
  });
}

function byteOf(digits: string): number {
  return Number(digits.startsWith("x") ? `0${digits}` : `0o${digits}`);
}

function characterOf(token: string): number {
  const text = unquoted(token);
  const code = text.codePointAt(0);
  if (code !== undefined && String.fromCodePoint(code) === text) return code;
  throw invalid(`invalid character ${token}: use double quotes for a string`);
}

function numberOf(token: string): number {
  const digits = token.replace(/^[+-]/, "").replaceAll("_", "");
  const value = Number(/^0[0-7]+$/.test(digits) ? `0o${digits}` : digits);
  if (!Number.isFinite(value)) throw invalid(`invalid number ${token}`);
  return token.startsWith("-") ? -value : value;
}
