// Finds the data that a new service would start without, because an earlier deploy stored it in another way. The
// records of volumes and host paths outlive every record of the services that used them.

import { cleanPath } from "../../../proto/base/path.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import {
  anonymousKeyPrefix,
  directoryOfVolume,
  fileOfVolume,
  inFirstSlot,
  isKeptAnonymous,
} from "../../../proto/model/volume/project-volumes.ts";
import { dataMountsOf } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { keepsAnonymousVolumes } from "../../mechanisms/volumes/anonymous.ts";
import { pathHomesOf } from "../../mechanisms/volumes/host-paths/requirements.ts";

type Spec = NormalizedServiceSpec;

export function isProjectVolume(name: string, { labels }: Spec): boolean {
  const volume = { name, stack: labels[STACK_LABEL] ?? "" };
  return isKeptAnonymous(volume) || directoryOfVolume(volume) !== undefined;
}

/** For a spec of `stack deploy`: one line for each volume in which `up` stored data that the spec does not mount. */
export function bypassedVolumes(view: ReadTx, spec: Spec): readonly string[] {
  const { mounts } = spec.task.container;
  const lines = view.volumes.all().flatMap(({ hasData, homeOf, name, stale }) => {
    if (!hasData || stale || !isProjectVolume(name, spec) || mounts.some(({ source }) => source === name)) return [];
    const directory = directoryOfVolume({ name, stack: spec.labels[STACK_LABEL] ?? "" });
    const isBound = dataMountsOf(mounts).some(({ source }) => endsWithProjectPath(source, directory));
    return isBound || homeOf.includes(spec.name)
      ? [`service ${spec.name}: it does not mount volume ${name}, where "tsswarm up" stored its data`]
      : [];
  });
  return [...new Set(lines)];
}

/**
 * For a spec of `up`: one line for each host path with data that a volume would replace. If the volume exists already,
 * an earlier deploy made that change, so it is not reported again.
 */
export function bypassedHostPaths(view: ReadTx, spec: Spec): readonly string[] {
  const homes = pathHomesOf(view, { spec });
  return dataMountsOf(spec.task.container.mounts).flatMap(({ source: name, target }) => {
    const volume = { name, stack: spec.labels[STACK_LABEL] ?? "" };
    const path = directoryOfVolume(volume) ?? fileOfVolume(volume);
    const home = homes.find((each) => endsWithProjectPath(each.name, path));
    return home === undefined || view.volumes.byName(name).length > 0
      ? []
      : `service ${spec.name}: ${target} changes from host path ${home.name} to volume ${name}, and its data stays behind`;
  });
}

/** For a spec of `up`, which keeps no anonymous volumes for a service that it creates with several replicas. */
export function bypassedAnonymous(view: ReadTx, spec: Spec): readonly string[] {
  if (isJob(spec) || spec.anonymousVolumes === "discard" || keepsAnonymousVolumes(spec)) return [];
  const stack = spec.labels[STACK_LABEL] ?? "";
  const prefix = `${stack}_${anonymousKeyPrefix(spec.name.slice(stack.length + 1))}`;
  const mounted = spec.task.container.mounts.map(({ source }) => inFirstSlot(source));
  const names = view.volumes
    .all()
    .flatMap(({ hasData, name, stale }) =>
      hasData && !stale && name.startsWith(prefix) && name.endsWith(".1") ? name : [],
    );
  return [...new Set(names)]
    .filter((name) => !mounted.includes(name))
    .map((name) => `service ${spec.name}: it does not mount volume ${name}, where its single replica stored data`);
}

/**
 * Whether the host path ends with this path inside the project. The project's root has no name to compare, so it never
 * matches.
 */
function endsWithProjectPath(hostPath: string, path = ""): boolean {
  return cleanPath(path) !== "/" && hostPath.endsWith(cleanPath(path));
}
