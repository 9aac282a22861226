// Steps that write services, forward and back. Each write is a revision, as one by the API is. A published port may move from one
// service of the stack to another: it is taken from the first when the second is written.

import { SwarmError } from "../../../proto/base/errors.ts";
import { JobStatus, Service } from "../../../proto/gen/objects.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import {
  type WholeService,
  type WholeServiceSpec,
  wholeService,
  wholeServiceSpec,
} from "../../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../../proto/model/port.ts";
import { isJob, scheduleOf } from "../../../proto/model/service-mode.ts";
import { Action, type Step, StepState, type WholeDeployment } from "../../../proto/model/stack.ts";
import { isPaused } from "../../../proto/model/update-plan.ts";
import { addRevision } from "../../store/revisions.ts";
import type { ReadTx, WriteTx } from "../../store/tx.ts";
import { equalValues } from "../equal.ts";
import { checkHostSysctls } from "../host-sysctls.ts";
import { serviceWithCounts } from "../service-counts.ts";
import { checkConflicts } from "../service-networks.ts";
import { resolved } from "../service-references.ts";
import { resumed } from "../steer-update.ts";
import { lastWorkingSpec } from "../last-working.ts";
import { whyNoRollback } from "../rollback-checks.ts";
import { withEarlierSpec, withSpec } from "../update-service.ts";
import { liveService, serviceNamed } from "./members.ts";

export interface Writer {
  readonly tx: WriteTx;
  readonly deployment: WholeDeployment;
  readonly newId: () => string;
}

/** The step with the version of its service that a failed deploy returns to, unless it has one already. */
export function remembering(tx: WriteTx, step: Step): Step {
  const service = liveService(tx, step.objectId);
  if (service === undefined || step.specBefore !== undefined || step.action === Action.CREATE) return step;
  const { runningTasks, desiredTasks } = serviceWithCounts(tx, service);
  const to = lastWorkingSpec(tx, service, tx.atMs);
  const specBefore = to === service.spec || whyNoRollback({}, tx, { service, to }) === undefined ? to : service.spec;
  return { ...step, specBefore, runningBefore: runningTasks < desiredTasks ? runningTasks : undefined };
}

/** Answers the step with what it has to remember. */
export function writeService(writer: Writer, step: Step): Step {
  const { tx } = writer;
  const spec = resolved(tx, wholeServiceSpec(step.service));
  const before = step.action === Action.CREATE ? undefined : existing(tx, step);
  const remembered = remembering(tx, step);
  const service = before === undefined ? created(writer, spec) : unpaused(withSpec(tx, before, spec));
  takePorts(writer, service, ({ state }) => state === StepState.WAITING);
  checkConflicts(tx, service.id, spec);
  checkHostSysctls(tx, spec, before?.spec);
  put(writer, service, "stack deploy");
  return { ...remembered, objectId: service.id, specVersion: service.specVersion };
}

/** Gives it the spec from before the deployment; one that the deployment removed is made anew. Answers its id. */
export function restoreService(writer: Writer, step: Step): string {
  const { tx } = writer;
  const spec = resolved(tx, wholeServiceSpec(step.specBefore));
  const now = step.action === Action.REMOVE_FIRST ? liveService(tx, step.objectId) : existing(tx, step);
  if (now !== undefined && equalValues(now.spec, spec)) return now.id;
  const service = halted(now === undefined ? created(writer, spec) : withEarlierSpec(tx, now, spec));
  takePorts(writer, service, ({ state }) => state < StepState.UNDOING);
  checkConflicts(tx, service.id, spec);
  put(writer, service, "stack rollback");
  return service.id;
}

function existing(view: ReadTx, { objectId }: Step): WholeService {
  const service = liveService(view, objectId);
  if (service === undefined) throw new SwarmError("NotFound", "it was removed during the deploy");
  return service;
}

function created({ tx, newId }: Writer, spec: WholeServiceSpec): WholeService {
  if (serviceNamed(tx, spec.name) !== undefined)
    throw new SwarmError("AlreadyExists", "another service of this name was created during the deploy");
  return wholeService(Service.create({ id: newId(), spec, specVersion: 1 }));
}

/** A deploy is for all tasks: an earlier update that was paused, or waits with a canary, goes on. */
function unpaused(service: WholeService): WholeService {
  const { updateStatus: status } = service;
  if (status === undefined) return service;
  return { ...service, updateStatus: { ...(isPaused(status) ? resumed(status) : status), canary: 0 } };
}

/** Going back runs no job: the old migration must not run over the new schema. */
function halted(service: WholeService): WholeService {
  const { jobStatus = JobStatus.create({ iteration: 1 }), spec, specVersion } = service;
  if (!isJob(spec)) return service;
  const { forceUpdate } = spec.task;
  return { ...service, jobStatus: { ...jobStatus, specVersion, forceUpdate, halted: scheduleOf(spec) === undefined } };
}

function put({ tx, deployment, newId }: Writer, service: WholeService, action: string): void {
  const before = tx.services.get(service.id);
  const isSame = equalValues(before?.spec, service.spec);
  const revised = isSame ? service : addRevision(tx, service, { id: newId(), author: deployment.author, action });
  if (before === undefined) tx.services.create(revised);
  else tx.services.update(withoutOldPorts(revised, before.spec));
}

/** From those services that the deployment is still going to change or remove. */
function takePorts(writer: Writer, { id, spec }: WholeService, isToCome: (step: Step) => boolean): void {
  const { tx, deployment } = writer;
  const wanted = new Map(
    spec.endpoint.ports.filter((port) => port.publishedPort !== 0).map((port) => [printPort(port), port]),
  );
  if (wanted.size === 0) return;
  const stays = (port: PortConfig): boolean => {
    const same = wanted.get(printPort(port));
    return same === undefined || !(isIngressPort(same) || isIngressPort(port));
  };
  for (const step of tx.deploymentSteps.byDeployment(deployment.id)) {
    const other = step.action !== Action.KEEP && isToCome(step) ? liveService(tx, step.objectId) : undefined;
    if (other === undefined || other.id === id || other.spec.endpoint.ports.every(stays)) continue;
    tx.deploymentSteps.update(remembering(tx, step));
    const endpoint = { ...other.spec.endpoint, ports: other.spec.endpoint.ports.filter(stays) };
    put(writer, withSpec(tx, other, { ...other.spec, endpoint }), `port moved to ${spec.name}`);
  }
}

/** Ports that it no longer asks for are free for the next step, which comes before the allocator's turn. */
function withoutOldPorts(service: WholeService, before: WholeServiceSpec): WholeService {
  const { endpoint, spec } = service;
  if (endpoint === undefined) return service;
  const old = new Set(before.endpoint.ports.map(printPort));
  for (const port of spec.endpoint.ports) old.delete(printPort(port));
  return { ...service, endpoint: { ...endpoint, ports: endpoint.ports.filter((port) => !old.has(printPort(port))) } };
}
