// Writes a new version of a secret or config into the specs of the services that `set` recorded. Their tasks are then
// replaced as after any update. `set` only records the services, because they may not fit in one transaction.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedFile, NormalizedService } from "../../../proto/model/objects.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { mapReferences } from "../../mechanisms/secret-store/references.ts";
import { versionsIn } from "../../mechanisms/secret-store/usage.ts";
import { withTrafficCanary } from "../services/traffic-canary.ts";
import { withSpecInCanary } from "../services/update-service.ts";
import { type NewId, type Pass, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { addRevision } from "../../persistence/store/revisions.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

export class FileRollPass implements Pass {
  readonly name = "roll files";
  readonly #dirty = new Set<string>();
  readonly #newId: NewId;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind, object }: StoreEvent): void {
    if ((kind === "secret" || kind === "config") && object.toUpdate.length > 0) this.#dirty.add(object.id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    return visit(tx, this.#dirty, (id) => this.#roll(tx, id, limit)) ? null : now;
  }

  #roll(tx: WriteTx, fileId: string, limit: number): StepResult {
    const noun = tx.secrets.get(fileId) === undefined ? "config" : "secret";
    const file = tx[`${noun}s`].get(fileId);
    if (file === undefined) return 0;
    if (!tx.fits(limit, [file])) return "full";
    const info = { author: file.author, action: `${noun} set ${file.spec.name}` };
    let done = 0;
    for (const serviceId of file.toUpdate) {
      const changed = withCurrent(tx, tx.services.get(serviceId), file);
      if (changed !== undefined) {
        const revision = { ...info, id: this.#newId(), spec: changed.spec };
        // Leave room for removing the oldest revision.
        if (!tx.fits(limit - 1, [file, changed, revision])) break;
        tx.services.update(addRevision(tx, changed, revision));
      }
      done += 1;
    }
    if (done > 0) tx[`${noun}s`].update({ ...file, toUpdate: file.toUpdate.slice(done) });
    return done < file.toUpdate.length ? "full" : done;
  }
}

/** Returns undefined if the service needs no change. */
function withCurrent(
  tx: WriteTx,
  service: NormalizedService | undefined,
  { id, current }: NormalizedFile,
): NormalizedService | undefined {
  if (service === undefined || service.pendingDelete) return undefined;
  if (versionsIn(service.spec.task, id).every((version) => version === current)) return undefined;
  const changed = withSpecInCanary(
    tx,
    service,
    mapReferences(service.spec, (reference) => (reference.id === id ? { ...reference, version: current } : reference)),
  );
  const { jobStatus, specVersion, updateStatus } = service;
  // A new spec version would run a job again and end a traffic canary. A changed secret must do neither, so the job's
  // last run and the canary are carried over to the new version.
  if (jobStatus?.specVersion === specVersion)
    return { ...changed, jobStatus: { ...jobStatus, specVersion: changed.specVersion } };
  const trafficCanary = pendingCanary(updateStatus);
  return trafficCanary === undefined ? changed : withTrafficCanary(changed, trafficCanary, tx.atMs);
}
