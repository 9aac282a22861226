// `tsswarm port-forward`: reaches the ports of a task from this host.

import type { Command } from "commander";
import { invalid } from "../../proto/base/errors.ts";
import { type ForwardedPort, forwardPorts } from "../client/operations/task/port-forward.ts";
import { fullRef } from "../client/queries/names/service.ts";
import { type Context, inform, print, warn } from "./context.ts";
import { type StackFlag, addStackFlag } from "./stack/here.ts";
import { nameRequest } from "./stack/names.ts";

export function addPortForward(command: Command, context: Context): void {
  addStackFlag(command)
    .argument("<service|task>", "A service, or a task's ID, unique ID prefix or service.slot")
    .argument(
      "<port...>",
      "[LOCAL:]PORT: a TCP port of the task, after the port on 127.0.0.1 (0 for any) if it differs",
    )
    .action(async (name: string, typed: readonly string[], flags: StackFlag) => {
      const ports = typed.map(parsePort);
      const ref = await fullRef(context, nameRequest(context, name, flags));
      await forwardPorts(context, { ref, ports }, (event) => {
        if (event.kind === "listening") print(context, `Forwarding ${event.address} to port ${event.remote} of ${ref}`);
        else if (event.kind === "reached") inform(context, `Connected to task ${event.task}`);
        else warn(context, event.message);
      });
    });
}

function parsePort(text: string): ForwardedPort {
  const [, first, second] = /^(?:(\d*):)?(\d+)(?:\/tcp)?$/.exec(text) ?? [];
  const [local, remote] = [Number(first ?? second), Number(second)];
  if (remote >= 1 && Math.max(local, remote) <= 65_535) return { local, remote };
  throw invalid(`invalid port "${text}": use [LOCAL:]PORT with TCP ports up to 65535, such as 5432 or 15432:5432`);
}
