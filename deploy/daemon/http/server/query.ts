// Parses a query string as Docker does. Unknown keys are ignored, because some clients repeat their whole body there.

import { invalid } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { parseJson } from "./body.ts";

const FALSE = new Set(["", "0", "no", "false", "none"]);

export class Query {
  readonly #values: URLSearchParams;

  constructor(text: string) {
    this.#values = new URLSearchParams(text);
  }

  /** Adds the parameters of a form body, which take precedence. */
  withForm(form: string): Query {
    return new Query(`${form}&${this.#values.toString()}`);
  }

  /** Empty if absent. */
  string(key: string): string {
    return this.#values.get(key) ?? "";
  }

  strings(key: string): string[] {
    return this.#values.getAll(key);
  }

  boolean(key: string, absent = false): boolean {
    return this.#values.has(key) ? !FALSE.has(this.string(key).trim().toLowerCase()) : absent;
  }

  /** For the few parameters whose spelling Docker checks. */
  strictBoolean(key: string): boolean {
    const text = this.string(key);
    if (/^(1|t|true|yes|0|f|false|no|none)?$/i.test(text)) return /^[1ty]/i.test(text);
    throw invalid(`invalid ${key} "${text.slice(0, 80)}": it must be true or false`);
  }

  integer(key: string): number | undefined {
    return this.#number(key, /^[+-]?\d{1,15}$/, "an integer");
  }

  /** Unix time, or 0 if absent. */
  timeMs(key: string): number {
    return 1_000 * (this.#number(key, /^-?\d{1,12}(\.\d+)?$/, "a Unix timestamp in seconds") ?? 0);
  }

  /** The number of trailing log lines, or undefined for all. */
  tail(): number | undefined {
    return /^\d{1,9}$/.test(this.string("tail")) ? Number(this.string("tail")) : undefined;
  }

  /** Parses `{"name":["a"]}` or `{"name":{"a":true}}` for `compileFilters`. */
  filters(): Filter[] {
    const given = Fields.of(parseJson(this.string("filters"), "filters"), "filters");
    const valuesOf = (key: string): readonly string[] =>
      Array.isArray(given.value(key)) ? given.strings(key) : Object.keys(given.object(key).json);
    return Object.keys(given.json).map((key) => ({ key, values: valuesOf(key) }));
  }

  #number(key: string, form: RegExp, wanted: string): number | undefined {
    const text = this.string(key);
    if (text === "") return undefined;
    if (form.test(text)) return Number(text);
    throw invalid(`invalid ${key} "${text.slice(0, 80)}": it must be ${wanted}`);
  }
}
