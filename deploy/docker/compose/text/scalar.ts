// Types an unquoted YAML scalar and formats it like Docker's parser: `010` is 8, `1.10` is 1.1 and `yes` is a string.
// That is neither YAML 1.1 nor 1.2, so no schema of the yaml package fits.

export interface Scalar {
  readonly kind: "string" | "number" | "boolean" | "null" | "date";
  /** The value as it appears in a variable or a label. */
  readonly text: string;
}

const WORD_LENGTH_MAX = 400;
const INTEGER = /^([-+]?)(0x[\da-f]+|0o?[0-7]+|0b[01]+|0|[1-9]\d*)$/i;
const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)(e[-+]?\d+)?$/i;
const DATE = /^(\d{4})-(\d\d?)-(\d\d?)(?:([Tt ])(\d\d?):(\d\d?):(\d\d?)(\.\d+)?(Z|[-+]\d\d:\d\d)?)?$/;

export function plainScalar(word: string): Scalar {
  if (/^(|~|null|Null|NULL)$/.test(word)) return { kind: "null", text: "" };
  if (/^(true|True|TRUE|false|False|FALSE)$/.test(word)) return { kind: "boolean", text: word.toLowerCase() };
  if (!/^[-+.\d]/.test(word) || word.length > WORD_LENGTH_MAX) return { kind: "string", text: word };
  const date = dateText(word);
  if (date !== undefined) return { kind: "date", text: date };
  const number = numberText(word.replaceAll("_", ""));
  return number === undefined ? { kind: "string", text: word } : { kind: "number", text: number };
}

function numberText(word: string): string | undefined {
  const [, sign, digits] = INTEGER.exec(word) ?? [];
  if (digits !== undefined) {
    const size = BigInt(digits.replace(/^0(?=\d)/, "0o"));
    if (size < 2n ** 64n) return String(sign === "-" ? -size : size);
  }
  const value = Number(word);
  if (!FLOAT.test(word) || !Number.isFinite(value)) return undefined;
  const isShort = value === 0 || (Math.abs(value) >= 1e-4 && Math.abs(value) < 1e6);
  return isShort ? String(value) : value.toExponential().replace(/(?<=e[-+])\d$/, "0$&");
}

function dateText(word: string): string | undefined {
  const [, year, month, day, joint = " ", hour, minute, second, fraction = "", zone] = DATE.exec(word) ?? [];
  if (year === undefined || (joint === " ") !== (zone === undefined)) return undefined;
  const two = (part = "0"): string => part.padStart(2, "0");
  const time = `${year}-${two(month)}-${two(day)}T${two(hour)}:${two(minute)}:${two(second)}`;
  const ms = Date.parse(`${time}Z`);
  if (Number.isNaN(ms) || !new Date(ms).toISOString().startsWith(time)) return undefined;
  const offset = zone === undefined || zone === "Z" ? "+0000" : zone.replace(":", "");
  return `${time.replace("T", " ")}${fraction.replace(/\.?0*$/, "")} ${offset} ${offset === "+0000" ? "UTC" : offset}`;
}
