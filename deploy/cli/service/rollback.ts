// `tsswarm service rollback` and `service update --rollback`: restores the previous spec or an earlier revision.

import type { Service } from "../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../proto/gen/specs.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, print, warn } from "../context.ts";
import { untilServiceServed } from "../route/wait.ts";
import { changeService } from "../../client/operations/service/change.ts";
import { imageVolumesOf } from "../../client/operations/service/images.ts";
import { converge } from "./progress.ts";

export interface RollbackOptions {
  /** A revision number, or 0 for the previous spec. */
  readonly to: number;
  readonly detach: boolean;
  readonly quiet: boolean;
}

export async function rollbackService(context: Context, ref: string, options: RollbackOptions): Promise<void> {
  const { service, warnings } = await changeService(context, ref, async (current) => ({
    rollbackTo: options.to,
    imageVolumes: await imageVolumesOf(context, await earlierSpec(context, current, options.to)),
  }));
  for (const warning of warnings) warn(context, warning);
  print(context, ref);
  if (options.detach) return;
  await converge(context, { ...convergeTarget(service), quiet: options.quiet, isRollback: true });
  await untilServiceServed(context, service, options.quiet);
}

export async function earlierSpec(
  context: Context,
  { id, previousSpec }: Service,
  to: number,
): Promise<ServiceSpec | undefined> {
  if (to === 0) return previousSpec;
  const control = await context.control();
  const { revisions } = await collectPages(control.listRevisions({ ref: id }, { signal: context.signal }));
  return revisions.find(({ number }) => number === to)?.spec;
}

/** The options for waiting on a change. An update that started before the change is not attributed to it. */
export function convergeTarget(service: Service | undefined): {
  readonly serviceId: string;
  readonly updateBeforeMs: number;
} {
  return { serviceId: service?.id ?? "", updateBeforeMs: service?.updateStatus?.startedAtMs ?? 0 };
}
