// `tsswarm network inspect`.

import { networkJson } from "../../docker/network.ts";
import type { Json } from "../../docker/json.ts";
import { type Context, warn } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { clusterRefs, networkPath } from "./machine.ts";

export interface InspectOptions {
  readonly format?: string;
  readonly verbose?: boolean;
}

export async function inspectNetworks(
  context: Context,
  refs: readonly string[],
  { format, verbose = false }: InspectOptions,
): Promise<void> {
  const isOfCluster = await clusterRefs(context);
  const get = async (ref: string): Promise<Json> => {
    if (!isOfCluster(ref)) return (await context.engine()).call<Json>(`GET ${networkPath(ref)}`);
    const details = await (await context.control()).getNetwork({ ref }, { signal: context.signal });
    for (const warning of details.warnings) warn(context, `WARNING: ${warning}`);
    if (details.tasksOmitted > 0) warn(context, `WARNING: ${details.tasksOmitted} more tasks are not shown`);
    return networkJson(details, { verbose });
  };
  await inspectObjects(context, { refs, format, get, json: (json) => json, pretty: undefined });
}
