// Turns the job of a `service run` into that of a `service run --at`: the service itself starts, cut off from whatever
// it shares with the real one.

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { EarlierData, RunServiceRequest } from "../../../../proto/gen/one-off.ts";
import { NamespaceMode, NetworkAttachmentConfig, type ServiceSpec } from "../../../../proto/gen/specs.ts";
import { composeNameOf, serviceKeyOf } from "../../../../proto/model/network/discovery.ts";
import { HOST_DRIVER } from "../../../../proto/model/network/driver.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { isCdiName } from "../../../../proto/model/task/device.ts";
import { READ_ONLY_LABEL } from "../../../../proto/model/volume/anonymous.ts";
import { withNetworkIds } from "../../../lifecycle/services/networks.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { checkExec } from "../../../mechanisms/validation/exec.ts";
import { type DerivedRun, oneOffSpec } from "../spec.ts";
import { scratchMounts } from "./mounts.ts";
import type { ScratchPlan } from "./plan.ts";

const NO_OVERRIDES = { args: [], env: [], dir: "", user: "" };

interface ScratchRequest {
  readonly jobId: string;
  readonly request: RunServiceRequest;
  readonly earlier: EarlierData;
  readonly plan: ScratchPlan;
}

/** Throws for a request that no choice of snapshots can satisfy. */
export function checkScratchRequest(view: ReadTx, service: NormalizedService, request: RunServiceRequest): void {
  const { name, task } = service.spec;
  if (request.withVolumes) throw invalid("--at runs on copies of the volumes: leave out --with-volumes");
  if (startsService(service, request)) {
    if (request.args.length === 0) throw invalid(`--at needs a command to run inside service ${name}`);
    checkExec({ ...request, size: undefined });
  }
  const isOnHost = task.networks.some(({ target }) => view.networks.get(target)?.spec.driver === HOST_DRIVER);
  if (request.earlier?.withNetworks === true && (isOnHost || task.networkOf !== undefined))
    throw preconditionError(
      `service ${name} shares the network of ${task.networkOf?.service ?? "its node"}, where the copy could not be told from the real service: leave out --with-networks`,
    );
}

export function scratchRun(view: ReadTx, service: NormalizedService, scratch: ScratchRequest): DerivedRun {
  const { earlier, jobId, plan, request } = scratch;
  const { copies, nodeId } = plan;
  const own = service.spec.task.container;
  const copyIds = new Map(copies.map(({ stagedId, volume }) => [volume, stagedId]));
  const mounts = scratchMounts(service, { copyIds, emptyPaths: earlier.emptyPaths });
  const { args, dir, env, tty, user } = request;
  const command = startsService(service, request) ? { args, env, dir, user, tty } : undefined;
  const main = command === undefined ? request : { ...request, ...NO_OVERRIDES, tty: own.tty };
  const job = normalizeServiceSpec(oneOffSpec(service, { ...mounts, jobId, request: main }));
  const { container, oneOff, placement } = job.task;
  const { [READ_ONLY_LABEL]: _readOnly, ...labels } = container.labels;
  const devices = own.devices.filter(isCdiName);
  const task = {
    ...job.task,
    container: {
      ...container,
      labels,
      devices,
      privileged: false,
      pidMode: NamespaceMode.PRIVATE,
      ipcMode: own.ipcMode === NamespaceMode.HOST ? NamespaceMode.PRIVATE : own.ipcMode,
      hosts: [...ownNamesOf(service).map((name) => `127.0.0.1 ${name}`), ...own.hosts],
      // Some programs find their data by the hostname, and without a network no other task can resolve it.
      hostname: earlier.withNetworks ? "" : own.hostname,
      healthcheck: command === undefined ? container.healthcheck : own.healthcheck,
      // Nothing that the service would save is kept.
      ...(command && { stopSignal: "SIGKILL" }),
    },
    placement: {
      ...placement,
      constraints: [...placement.constraints, `node.id==${nodeId}`],
      follows: [],
      beside: undefined,
    },
    networks: earlier.withNetworks ? job.task.networks : [NetworkAttachmentConfig.create({ target: "none" })],
    networkOf: undefined,
    oneOff: oneOff && { ...oneOff, scratch: { nodeId, copies, command } },
  };
  const spec: ServiceSpec = withNetworkIds(view, normalizeServiceSpec({ ...job, task }));
  const note = "the copy runs without privileges and devices, because they could reach the real data";
  const isReduced = own.privileged || devices.length < own.devices.length;
  return { spec, notes: [...mounts.notes, ...(isReduced ? [asWarning("scratch-mount", note)] : [])] };
}

/** A job has nothing to wait for, and an entrypoint replaces the service. */
function startsService({ spec }: NormalizedService, { entrypoint }: RunServiceRequest): boolean {
  return !isJob(spec) && entrypoint.length === 0;
}

/** A health check or command that connects to one of these must reach the copy. */
function ownNamesOf({ spec }: NormalizedService): readonly string[] {
  const { discovery, networks } = spec.task;
  const container = discovery === undefined ? [] : [discovery.containerName ?? composeNameOf(spec, 1)];
  return [...new Set([spec.name, serviceKeyOf(spec), ...container, ...networks.flatMap(({ aliases }) => aliases)])];
}
