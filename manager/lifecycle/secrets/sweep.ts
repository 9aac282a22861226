// Deletes unused versions of secrets and configs: all versions of a removed one, and old versions that no service uses
// or can roll back to and that no live task has. Recent content of a secret goes to the trash.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { fileReferences } from "../../../proto/model/secrets/files.ts";
import type { NormalizedFileVersion, NormalizedService, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { versionsIn } from "../../mechanisms/secret-store/usage.ts";
import { awaitsRemoval, trashEarlierContent } from "../services/trash/earlier-content.ts";
import { needsVersions } from "../stacks/deployments.ts";
import { type NewId, type Pass, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

export class FileSweepPass implements Pass {
  readonly name = "sweep files";
  /** IDs of secrets and configs. */
  readonly #dirty = new Set<string>();
  /** IDs that were skipped because a deployment still needs their versions, or a removal may take them along. */
  readonly #spared = new Set<string>();
  readonly #newId: NewId;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (["deployment", "trashItem", "trashedObject"].includes(event.kind))
      for (const id of this.#spared) this.#dirty.add(id);
    if (event.kind === "secret" || event.kind === "config") this.#dirty.add(event.object.id);
    else if (event.kind === "fileVersion") this.#dirty.add(event.object.fileId);
    for (const spec of releasedSpecs(event)) for (const { id } of fileReferences(spec.container)) this.#dirty.add(id);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const seen = visit(tx, this.#dirty, (id) => {
      this.#spared.delete(id);
      if (!needsVersions(tx, id) && !awaitsRemoval(tx, id)) return sweep(tx, id, { limit, newId: this.#newId });
      this.#spared.add(id);
      return 1;
    });
    return seen ? null : now;
  }
}

/** Returns the specs that may stop referencing a version after this change. */
function releasedSpecs(event: StoreEvent): readonly NormalizedTaskSpec[] {
  const isRemoved = event.action === "remove";
  if (event.kind === "task") return isRemoved || isTerminal(event.object.status.state) ? [event.object.spec] : [];
  if (event.kind === "revision") return isRemoved ? [event.object.spec.task] : [];
  if (event.kind !== "service") return [];
  return taskSpecsOf(event.old ?? event.object);
}

function taskSpecsOf(service: NormalizedService): readonly NormalizedTaskSpec[] {
  return specsOf(service).map(({ task }) => task);
}

function sweep(tx: WriteTx, fileId: string, run: { readonly limit: number; readonly newId: NewId }): StepResult {
  const file = tx.secrets.get(fileId) ?? tx.configs.get(fileId);
  const unneeded = new Map<number, NormalizedFileVersion>(
    tx.fileVersions.byFile(fileId).map((version) => [version.number, version]),
  );
  let looks = 0;
  if (file !== undefined) unneeded.delete(file.current);
  if (file !== undefined && unneeded.size > 0)
    for (const spec of referencingSpecs(tx)) {
      looks += 1;
      for (const number of versionsIn(spec, fileId)) unneeded.delete(number);
      if (unneeded.size === 0) break;
    }
  for (const version of unneeded.values()) {
    const { id } = version;
    if (!tx.fits(run.limit, [{ id }]) || !trashEarlierContent(tx, version, run)) return "full";
    tx.fileVersions.remove(id);
  }
  return looks;
}

/** Tasks come last, because they are numerous and rarely use a version that their service's history lacks. */
function* referencingSpecs(view: ReadTx): Generator<NormalizedTaskSpec | undefined> {
  for (const service of view.services.all()) yield* taskSpecsOf(service);
  for (const { spec } of view.revisions.all()) yield spec.task;
  for (const { spec, status } of view.tasks.all()) if (!isTerminal(status.state)) yield spec;
}
