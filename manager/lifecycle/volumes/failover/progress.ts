// Tells a waiting command whether the new homes of volumes are in use.

import type { GetFailoverRequest, GetFailoverResponse } from "../../../../proto/gen/volumes.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { awaitsActivation } from "../../../../proto/model/volume/epoch.ts";
import { VOLUME_PAGE_MAX } from "../../../../proto/model/volume/volume.ts";
import { volumeErrorOf } from "../../../../proto/model/volume/wait.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId } from "../../../mechanisms/volumes/copies.ts";
import { whyBlocked, awaitsOperation } from "../../../mechanisms/volumes/epochs/blocked.ts";
import { servicesOn } from "../../../mechanisms/volumes/replicas/desired.ts";
import { usesOf } from "../../../mechanisms/volumes/uses.ts";

const DONE: GetFailoverResponse = { waitingFor: "", error: "" };

export function failoverProgress(view: ReadTx, { names, nodeId }: GetFailoverRequest): GetFailoverResponse {
  const states = names.slice(0, VOLUME_PAGE_MAX).map((name) => {
    const copy = view.volumes.get(copyId({ name, nodeId }));
    return copy === undefined ? { ...DONE, error: `volume ${name} was removed` } : progressOf(view, copy);
  });
  return states.find(({ error }) => error !== "") ?? states.find(({ waitingFor }) => waitingFor !== "") ?? DONE;
}

function progressOf(view: ReadTx, copy: NormalizedVolumeCopy): GetFailoverResponse {
  const blocked = whyBlocked(view, copy);
  if (blocked !== undefined && !awaitsOperation(view, copy)) return { ...DONE, error: blocked };
  if (awaitsActivation(copy)) return { ...DONE, waitingFor: `${copy.hostname} to promote volume ${copy.name}` };
  const tasks = servicesOn(view, copy).flatMap((service) =>
    view.tasks.byService(service.id).filter((task) => usesOf(service, task).some(({ name }) => name === copy.name)),
  );
  const isHere = ({ nodeId }: NormalizedTask): boolean => nodeId === copy.nodeId;
  const late = tasks
    .filter((task) => wantsToRun(task.desiredState) && !(isHere(task) && task.status.state === TaskState.RUNNING))
    .sort((a, b) => b.generation - a.generation)
    .at(0);
  if (late === undefined) return DONE;
  const crashed = tasks.find(
    (task) =>
      isHere(task) &&
      isTerminal(task.status.state) &&
      task.status.error !== "" &&
      task.endedAtMs >= (copy.activation?.epoch ?? 0) * 1_000,
  );
  const error = crashed === undefined ? "" : `task ${taskName(crashed)} failed: ${crashed.status.error}`;
  const why = late.status.error === "" ? "" : ` (${late.status.error})`;
  return { waitingFor: `task ${taskName(late)} to run on ${copy.hostname}${why}`, error: volumeErrorOf(late) ?? error };
}
