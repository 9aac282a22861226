// Who uses a secret or a config.

import { referencesOf } from "../../../proto/model/files.ts";
import type { WholeService, WholeTaskSpec } from "../../../proto/model/objects.ts";
import { wantsToRun } from "../../../proto/model/task-state.ts";
import { UNTIL_UPDATED, specStillNeeded } from "../../../proto/model/working-spec.ts";
import type { ReadTx } from "../../store/tx.ts";
import { compareText } from "../text.ts";

/** The versions of the file that tasks of this spec get. */
export function versionsIn(spec: WholeTaskSpec | undefined, fileId: string): readonly number[] {
  if (spec === undefined) return [];
  return referencesOf(spec.container)
    .filter(({ id }) => id === fileId)
    .map(({ version }) => version);
}

/** Those whose spec has it, by name. */
export function servicesWith(view: ReadTx, fileId: string): readonly WholeService[] {
  return view.services
    .all()
    .filter(({ pendingDelete, spec }) => !pendingDelete && versionsIn(spec.task, fileId).length > 0)
    .sort((a, b) => compareText(a.spec.name, b.spec.name));
}

/** Names of the services that keep it from being removed: those that have it, or are not yet through an update that takes it away. */
export function usersOf(view: ReadTx, fileId: string): readonly string[] {
  const has = (spec: WholeTaskSpec | undefined): boolean => versionsIn(spec, fileId).length > 0;
  // A wanted task that has ended is about to be restarted, behind a canary with the same spec.
  const runsWith = ({ id }: WholeService): boolean =>
    view.tasks.byService(id).some((task) => wantsToRun(task.desiredState) && has(task.spec));
  return view.services
    .all()
    .filter(({ pendingDelete }) => !pendingDelete)
    .flatMap((service) => {
      const { spec } = service;
      if (has(spec.task)) return [spec.name];
      const isLeaving = has(specStillNeeded(service)?.task) || runsWith(service);
      return isLeaving ? [`${spec.name} ${UNTIL_UPDATED}`] : [];
    })
    .sort(compareText);
}
