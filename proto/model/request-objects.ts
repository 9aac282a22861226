// What each request would store, for calls that gained fields since the preceding release. An older peer drops such fields
// without an error, whereas it rejects a call that it does not know. Every command loads this file, so it imports no code.

import type { ControlService, UpdateClusterRequest, UpdateServiceRequest } from "../gen/control.ts";
import type { LocalService } from "../gen/local.ts";
import type { RunServiceRequest } from "../gen/one-off.ts";
import type { DeployStackRequest } from "../gen/stacks.ts";

export type CallName = keyof ControlService | keyof LocalService;

/** The kind of an object, and the parts of it that a request sets. */
type Stored = readonly [kind: string, parts: { readonly spec?: object | undefined } & Record<string, unknown>];

function service({ spec }: Pick<UpdateServiceRequest, "spec">): Stored[] {
  return [["service", { spec }]];
}

export const REQUEST_OBJECTS: Readonly<Partial<Record<CallName, (request: never) => readonly Stored[]>>> = {
  createService: service,
  updateService: service,
  planService: service,
  updateCluster: ({ spec }: UpdateClusterRequest) =>
    spec?.trashPeriodMs === undefined ? [] : [["cluster", { spec: { trashPeriodMs: spec.trashPeriodMs } }]],
  runService: ({ earlier }: RunServiceRequest) =>
    earlier === undefined ? [] : [["service", { spec: { task: { oneOff: { scratch: {} } } } }]],
  deployStack: ({ options, part }: DeployStackRequest) => [
    ...(options?.redeploy?.data === undefined ? [] : [["deployment", { rewind: {} }] as const]),
    ...(part?.isProtected === true ? [["stackProtection", {}] as const] : []),
    ...(options?.dataFrom === undefined ? [] : [["deployment", { fill: {} }] as const]),
    ...(part?.services ?? []).flatMap(({ renewsVolumes, spec }) =>
      service({
        spec: renewsVolumes === true && spec?.task ? { ...spec, task: { ...spec.task, volumeRenewal: "" } } : spec,
      }),
    ),
  ],
};
