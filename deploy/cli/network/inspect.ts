// `tsswarm network inspect`.

import type { Json } from "../../docker/json/value.ts";
import { type Context, warn } from "../context.ts";
import { inspectObjects } from "../inspect.ts";

export interface InspectOptions {
  readonly format?: string;
  readonly verbose?: boolean;
}

export async function inspectNetworks(
  context: Context,
  refs: readonly string[],
  { format, verbose = false }: InspectOptions,
): Promise<void> {
  const networks = await context.networks();
  const get = async (ref: string): Promise<Json> => {
    const { json, warnings } = await networks.inspect(ref, { verbose });
    for (const warning of warnings) warn(context, `WARNING: ${warning}`);
    return json;
  };
  await inspectObjects(context, { refs, format, get, json: (json) => json, pretty: undefined });
}
