// Explains what `swarm update --network-isolation` changed.

import { unisolatedNodesWarning } from "../../../proto/model/network/isolation.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, print, warn } from "../context.ts";

const ON = [
  "Network isolation is on. Connected nodes are applying it to running tasks, and other nodes will when they reconnect.",
  "Connections that use a task's bridge or ingress address stop working, including open ones.",
];
const OFF = ["Network isolation is off. Tasks can be reached by their bridge and ingress addresses."];
const NAMES =
  'Running tasks keep their interface names until they are replaced, as by "tsswarm service update --force SERVICE".';

/** Call it after the setting was stored. */
export async function reportIsolation(context: Context, isOn: boolean): Promise<void> {
  print(context, [...(isOn ? ON : OFF), NAMES].join("\n"));
  const warning = isOn ? await olderNodesWarning(context) : undefined;
  if (warning !== undefined) warn(context, `WARNING: ${warning}`);
}

export async function olderNodesWarning(context: Context): Promise<string | undefined> {
  const control = await context.control();
  const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal: context.signal }));
  return unisolatedNodesWarning(nodes);
}
