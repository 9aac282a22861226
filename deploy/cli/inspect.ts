// Shared by all `inspect` commands: fetches each object, continues past missing ones, and prints JSON, a template or
// the --pretty form.

import { errorText, invalid, isSwarmError } from "../../proto/base/errors.ts";
import type { Json } from "../docker/json/value.ts";
import { type Context, inform, print } from "./context.ts";
import { compileTemplate } from "../../proto/base/template.ts";

export interface InspectRequest<T> {
  readonly refs: readonly string[];
  readonly format: string | undefined;
  /** Set for --pretty. */
  readonly pretty?: ((object: T) => string) | undefined;
  readonly get: (ref: string) => Promise<T>;
  readonly json: (object: T) => Json;
}

/** Throws InvalidArgument for an invalid format before making any request. */
export async function inspectObjects<T>(context: Context, request: InspectRequest<T>): Promise<void> {
  const { pretty, format, json } = request;
  if (pretty !== undefined && format !== undefined)
    throw invalid("--format is incompatible with human friendly format");
  const template = format === undefined || format === "json" ? undefined : compileTemplate(format);
  const found: T[] = [];
  const failures: string[] = [];
  for (const ref of request.refs) {
    try {
      found.push(await request.get(ref));
    } catch (error) {
      if (!isSwarmError(error, "NotFound", "InvalidArgument")) throw error;
      failures.push(errorText(error));
    }
  }
  if (pretty !== undefined) print(context, found.map(pretty).join("\n"));
  else if (template !== undefined) for (const object of found) print(context, template(json(object)), format);
  else print(context, JSON.stringify(found.map(json), null, format === "json" ? 0 : 4));
  for (const failure of failures) inform(context, `Error: ${failure}`);
  if (failures.length > 0) context.exit(1);
}
