// Manages the credentials sent with `--with-registry-auth`: copies a stack's to its services, records whether the
// deploy succeeded, and removes them with their service.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { registriesOf } from "../../../proto/model/image/mounted-images.ts";
import { CredentialState, isSameCredential } from "../../../proto/model/image/registry-credentials.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedRegistryCredential, NormalizedService } from "../../../proto/model/objects.ts";
import { Action, DeploymentState, StepKind, hasEnded } from "../../../proto/model/service/stack.ts";
import { isPaused, isRollback, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { addServiceCredentials } from "../services/credentials.ts";
import { TimerBuckets } from "../../mechanisms/orchestrator/timer-buckets.ts";
import { type NewId, type Pass, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { liveService } from "../../persistence/store/lookups.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { serviceProgressOf } from "./rollout/service-progress.ts";

/** Task changes of a service within this interval are processed together. */
const TASKS_GRAIN_MS = 250;

export class CredentialsPass implements Pass {
  readonly name = "logins";
  readonly #newId: NewId;
  readonly #deployments = new Set<string>();
  readonly #services = new Set<string>();
  /** Services whose credentials are waiting for their tasks, and those among them whose tasks have changed. */
  readonly #waiting = new Set<string>();
  readonly #changed = new Set<string>();
  readonly #due = new TimerBuckets();

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object }: StoreEvent): void {
    if (kind === "service") this.#services.add(object.id);
    else if (kind === "deployment") this.#deployments.add(object.id);
    else if (kind === "deploymentStep") this.#deployments.add(object.deploymentId);
    else if (kind === "task" && this.#waiting.has(object.serviceId)) this.#changed.add(object.serviceId);
    else if (kind === "registryCredential") {
      if (object.serviceId !== "") this.#services.add(object.serviceId);
      else if (object.deploymentId !== "") this.#deployments.add(object.deploymentId);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (tx.registryCredentials.count() === 0)
      for (const ids of [this.#deployments, this.#services, this.#waiting]) ids.clear();
    for (const id of this.#changed) this.#due.add(id, { at: now, grainMs: TASKS_GRAIN_MS });
    this.#changed.clear();
    for (const id of this.#due.take(now)) this.#services.add(id);
    const seen = [
      visit(tx, this.#deployments, (id) => this.#deployment(tx, id, limit)),
      visit(tx, this.#services, (id) => this.#service(tx, id, limit)),
    ];
    return seen.every(Boolean) ? this.#due.next() : now;
  }

  #deployment(tx: WriteTx, id: string, limit: number): StepResult {
    const sources = tx.registryCredentials.byDeployment(id).filter(({ serviceId }) => serviceId === "");
    const deployment = tx.deployments.get(id);
    if (deployment?.state === DeploymentState.STORING) return 1;
    const steps = sources.length === 0 ? [] : tx.deploymentSteps.byDeployment(id);
    for (const { action, kind, objectId } of steps) {
      const service = kind === StepKind.SERVICE && action !== Action.REMOVE ? liveService(tx, objectId) : undefined;
      if (service === undefined) continue;
      const copies = sources
        .filter((each) => isMissing(tx, each, service))
        .map((each) => ({ ...each, id: this.#newId() }));
      if (copies.length === 0) continue;
      if (!tx.fits(limit, [...copies, ...tx.registryCredentials.byService(service.id)])) return "full";
      addServiceCredentials(tx, service, copies);
    }
    if (deployment !== undefined && !hasEnded(deployment)) return steps.length;
    if (!tx.fits(limit, idsOf(sources))) return "full";
    for (const source of sources) tx.registryCredentials.remove(source.id);
    for (const { serviceId } of tx.registryCredentials.byDeployment(id)) this.#services.add(serviceId);
    return steps.length;
  }

  #service(tx: WriteTx, id: string, limit: number): StepResult {
    this.#waiting.delete(id);
    const logins = tx.registryCredentials.byService(id);
    const service = liveService(tx, id);
    if (service === undefined) {
      if (!tx.fits(limit, idsOf(logins))) return "full";
      for (const login of logins) tx.registryCredentials.remove(login.id);
      return logins.length;
    }
    for (const login of logins.filter(({ state }) => state === CredentialState.PENDING)) {
      const state = outcomeOf(tx, login, service);
      if (state === CredentialState.PENDING) {
        if (login.deploymentId === "") this.#waiting.add(id);
        continue;
      }
      // Success does not prove that these credentials work, as pulls may have used others. They replace only identical
      // and inherited copies.
      const isReplaced = (other: NormalizedRegistryCredential): boolean =>
        state === CredentialState.SUCCEEDED &&
        other.id !== login.id &&
        other.spec.registry === login.spec.registry &&
        (other.inherited || isSameCredential(other.spec, login.spec));
      const replaced = logins.filter(isReplaced);
      if (!tx.fits(limit, [login, ...idsOf(replaced)])) return "full";
      for (const other of replaced) tx.registryCredentials.remove(other.id);
      // Credentials in the state SUCCEEDED are the fallback of all services, as in 0.4.0. Once the state is migrated, a
      // success is therefore stored as WITHDRAWN, which serves only this service.
      const isPrivate = state === CredentialState.SUCCEEDED && isMigrated(tx, 5);
      tx.registryCredentials.update({ ...login, state: isPrivate ? CredentialState.WITHDRAWN : state });
    }
    return logins.length;
  }
}

/** Whether the service needs the stack's credentials and has neither them nor newer ones. */
function isMissing(view: ReadTx, source: NormalizedRegistryCredential, { id, spec }: NormalizedService): boolean {
  const { registry } = source.spec;
  if (!registriesOf(spec.task.container).has(registry)) return false;
  return !view.registryCredentials
    .byService(id)
    .filter((login) => login.spec.registry === registry && !login.inherited)
    .some((login) => login.deploymentId === source.deploymentId || login.meta.createdAtMs > source.meta.createdAtMs);
}

function outcomeOf(
  tx: WriteTx,
  login: NormalizedRegistryCredential,
  service: NormalizedService,
): NormalizedRegistryCredential["state"] {
  if (login.deploymentId !== "") {
    const deployment = tx.deployments.get(login.deploymentId);
    if (deployment !== undefined && !hasEnded(deployment)) return CredentialState.PENDING;
    return deployment?.state === DeploymentState.COMPLETE ? CredentialState.SUCCEEDED : CredentialState.FAILED;
  }
  const { spec, updateStatus: status } = service;
  if (isRollback(status) || !registriesOf(spec.task.container).has(login.spec.registry)) return CredentialState.FAILED;
  if (isUpdateInProgress(status) || isPaused(status)) return CredentialState.PENDING;
  const { ready, wanted } = serviceProgressOf(tx, service);
  tx.looked(wanted);
  return ready >= wanted ? CredentialState.SUCCEEDED : CredentialState.PENDING;
}

function idsOf(logins: readonly NormalizedRegistryCredential[]): readonly { readonly id: string }[] {
  return logins.map(({ id }) => ({ id }));
}
