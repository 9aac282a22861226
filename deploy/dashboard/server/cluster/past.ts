// Reads the cluster as it was at a past time.

import { StoreChange } from "../../../../proto/gen/control.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { controlAt } from "../../../cli/history/context-at.ts";
import type { ViewContext } from "../handlers.ts";
import { Replica } from "./snapshot.ts";

export async function readPast(local: ViewContext["local"], atMs: number, signal: AbortSignal): Promise<ViewContext> {
  await local.openPast({ atMs }, { signal });
  const control = controlAt(local, atMs);
  const [all, options] = [{ filters: [] }, { signal }];
  const snapshot = new Replica();
  const add = (object: StoreChange["object"]): void => snapshot.apply({ ...StoreChange.create(), object });
  for (const value of (await collectPages(control.listNodes(all, options))).nodes) add({ $case: "node", value });
  for (const { service: value } of (await collectPages(control.listServices(all, options))).services)
    if (value !== undefined) add({ $case: "service", value });
  for (const value of (await collectPages(control.listTasks(all, options))).tasks) add({ $case: "task", value });
  for (const value of (await collectPages(control.listNetworks(all, options))).networks)
    add({ $case: "network", value });
  for (const [$case, kind] of [
    ["secret", FileKind.SECRET],
    ["config", FileKind.CONFIG],
  ] as const)
    for (const { file: value } of (await collectPages(control.listFiles({ ...all, kind, withData: false }, options)))
      .files)
      if (value !== undefined) add({ $case, value });
  return { snapshot, control, local, isPast: true, nowMs: atMs, signal };
}
