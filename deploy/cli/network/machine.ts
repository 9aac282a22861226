// The networks that the command reaches by Docker's API: on a manager those that people made on this machine, elsewhere all that the
// node knows.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { ListedNetwork } from "../../docker/network.ts";
import type { Context } from "../context.ts";
import type { EngineClient } from "../engine/client.ts";
import { filtersQuery } from "../engine/query.ts";

export async function isOnManager(context: Context): Promise<boolean> {
  return (await (await context.local()).info({}, { signal: context.signal })).isManager;
}

export function networkPath(ref: string): `/networks/${string}` {
  // Without a name it would be the path of the list.
  return `/networks/${encodeURIComponent(ref || " ")}`;
}

/** Undefined: the daemon is of a version that has no such API, and so no networks or containers of its own. */
export async function engineIfAny(context: Context): Promise<EngineClient | undefined> {
  try {
    const engine = await context.engine();
    await engine.call("HEAD /_ping");
    return engine;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return undefined;
  }
}

export async function listed(
  engine: EngineClient | undefined,
  filter?: readonly string[],
): Promise<readonly ListedNetwork[]> {
  return (await engine?.call<ListedNetwork[]>("GET /networks", { query: { filters: filtersQuery(filter) } })) ?? [];
}

/** Says of a name or an id whether the managers are to be asked for it. */
export async function clusterRefs(context: Context): Promise<(ref: string) => boolean> {
  if (!(await isOnManager(context))) return () => false;
  const own = await listed(await engineIfAny(context), ["scope=local", "driver=bridge"]);
  return (ref) => !own.some(({ Id, Name }) => Name === ref || (ref.length >= 12 && Id.startsWith(ref)));
}
