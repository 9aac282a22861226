// Which values plans, diffs and errors leave out. Their output often ends up in public CI logs, and a Compose file can
// interpolate a password into any free text, so the rule covers more than the environment.

import type { ObjectDiff } from "../../gen/past.ts";
import { HIDDEN } from "../users/hidden.ts";

export interface ValueOptions {
  /** Show the values of variables, commands, labels and options, which may be passwords. */
  readonly showValues?: boolean | undefined;
}

const FREE_TEXT =
  /(^|\.)((env|command|args|test)(\[|$)|labels\[(?!com\.docker\.)|(log|log_config|volume|driver|default_log)[._]options\b)|^(ipam_)?options\.(?!com\.docker\.|encrypted$)/;
const VARIABLE = /(^|\.)env(\[\d+\])?$/;

/** The free text within a mount, a network attachment or a backup schedule. It may have commas, so the rest goes too. */
const OPTIONS = String.raw`\b(?:volume|driver)_options=(?:(?:size|replicas|type)=[\w.]+(?:,|$))*`;
const LABELS = String.raw`\bvolume_labels=(?:com\.docker\.[\w.]+=[\w.-]*(?:,|$))*`;
const INNER_TEXT = new RegExp(String.raw`(${OPTIONS}(?:${LABELS})?|${LABELS}|(?:after|with) (?=\[)).*`, "s");
/** A route's fields are CSV, so they are quoted if they have a comma. */
const ROUTE_TEXT = String.raw`(?:request|response)-header=[^:]*:|forward-auth=[^,?]*\?`;
const ROUTE_FIELD = new RegExp(`(?<=")(${ROUTE_TEXT})(?:[^"]|"")*|(${ROUTE_TEXT})[^,]*`, "g");

/** `path` is as in diffs and validation errors, such as "task.container.env[2]". */
export function isFreeText(path: string): boolean {
  return FREE_TEXT.test(path);
}

/** What may be shown of a field's value. A variable keeps its name. */
export function shownValue(path: string, value: string): string {
  if (VARIABLE.test(path)) return value.replace(/=.*/s, `=${HIDDEN}`);
  if (isFreeText(path)) return HIDDEN;
  return value
    .replace(ROUTE_FIELD, `$1$2${HIDDEN}`)
    .replace(INNER_TEXT, (all, start: string) => (all === start ? all : start + HIDDEN));
}

/** Takes lines of spec-diff.ts. Clients apply this, so that it also holds for the lines of an older manager. */
export function shownDifferences(lines: readonly string[], { showValues }: ValueOptions = {}): readonly string[] {
  if (showValues === true) return lines;
  return lines.map((line) => {
    const [, sign, path, value = ""] = /^([-+~]) (.*?): (.*)$/s.exec(line) ?? [];
    if (path === undefined) return line;
    // Brackets hold a name here, which must not be taken for the index of a whole variable.
    const isEntry = isFreeText(path) && path.endsWith("]");
    return `${sign} ${path}: ${isEntry ? HIDDEN : shownValue(path, value)}`;
  });
}

/** A node's labels are set by hand and decide placement, so they stay. */
export function shownChange(object: ObjectDiff, options?: ValueOptions): ObjectDiff {
  return object.type === "node" ? object : { ...object, fields: shownDifferences(object.fields, options) };
}
