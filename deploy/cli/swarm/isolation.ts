// Explains what `swarm update --network-isolation` changed.

import { type Context, print } from "../context.ts";

const ON = [
  "Network isolation is on. Connected nodes are applying it to running tasks, and other nodes will when they reconnect.",
  "Connections that use a task's bridge or ingress address stop working, including open ones.",
];
const OFF = ["Network isolation is off. Tasks can be reached by their bridge and ingress addresses."];
const NAMES =
  'Running tasks keep their interface names until they are replaced, as by "tsswarm service update --force SERVICE".';

/** Call it after the setting was stored. */
export function reportIsolation(context: Context, isOn: boolean): void {
  print(context, [...(isOn ? ON : OFF), NAMES].join("\n"));
}
