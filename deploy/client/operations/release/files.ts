// Compares the files that a rollback restores with the cluster's copies. As with `up`, a conflict stops it before any
// effect, and only the mounts that see an edit get the change.

import { errorText, invalid, isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import type { BoundFileCopy, DirectoryVolume } from "../../../../proto/gen/volumes.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { FILE_LABEL } from "../../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL, seesChange } from "../../../../proto/model/volume/directory.ts";
import { selfAndParents } from "../../../../proto/model/volume/file-list.ts";
import type { Restoration } from "../../../../proto/rpc/sent-files.ts";
import type { OperationClient } from "../../operation.ts";
import { directoryVolumes, restorationOf } from "../../queries/directory-volumes.ts";
import { deployedServices } from "../stack/deployed.ts";
import { changedCopies } from "../up/bound-files.ts";
import { nameOf, textOf } from "../up/edits/zones.ts";
import { isWithin } from "../../../../proto/base/path.ts";

const FILES_SHOWN_MAX = 10;

interface Comparison {
  readonly stack: string;
  readonly release: number;
  /** The volumes that return to a snapshot. It has the release's files, and a restore supersedes earlier changes. */
  readonly rewound: readonly string[];
  /** In the rollback's services, and in those that run now. */
  readonly mounts: readonly Mount[];
  readonly deployed: readonly Mount[];
}

/** Throws FailedPrecondition if a service has changed a file too, or if its earlier version is not stored. */
export async function withComparedFiles(
  client: OperationClient,
  spec: StackSpec,
  rollback: Pick<Comparison, "release" | "rewound"> & { readonly keep: readonly string[] },
): Promise<StackSpec> {
  const { name: stack } = spec;
  const services = spec.services.map((service) => ({ ...service, spec: normalizeServiceSpec(service.spec) }));
  const mounts = services.flatMap((service) => service.spec.task.container.mounts);
  for (const mount of mounts) if (rollback.rewound.includes(mount.source)) checkNotKept(mount, rollback.keep);
  if (mounts.every(({ volumeSeed }) => volumeSeed === undefined)) return spec;
  const { files, volumes } = await directoryVolumes(client, stack);
  const running = (await deployedServices(client, stack)).map((service) => service.spec);
  const deployed = running.flatMap(({ task }) => task.container.mounts);
  const comparison = { ...rollback, stack, mounts, deployed };
  for (const copy of changedCopies(files)) if (!rollback.rewound.includes(copy.volume)) checkFile(copy, comparison);
  const untouched = new Map<string, readonly string[]>();
  for (const volume of volumes) untouched.set(volume.name, await untouchedIn(client, volume, comparison));
  const narrowed = (mount: Mount, service: string): Mount => {
    if (!isRestored(mount, comparison) || mount.filesChange === undefined) return mount;
    const filesChange = { ...mount.filesChange, untouched: untouched.get(mount.source) ?? [] };
    if (seesChange(mount, filesChange)) return { ...mount, filesChange };
    const had = running.find(({ name }) => name === service)?.task.container.mounts ?? [];
    // Without a seed, the service keeps the one that it has.
    const volumeSeed = had.some(({ source }) => source === mount.source) ? undefined : mount.volumeSeed;
    return { ...mount, filesChange: undefined, volumeSeed };
  };
  const compared = services.map((service) => {
    const { name, task } = service.spec;
    return {
      ...service,
      spec: withMounts(
        service.spec,
        task.container.mounts.map((mount) => narrowed(mount, name)),
      ),
    };
  });
  return { ...spec, services: compared };
}

function checkNotKept({ source, volumeLabels }: Mount, keep: readonly string[]): void {
  const path = volumeLabels[DIRECTORY_LABEL] ?? volumeLabels[FILE_LABEL];
  const kept = path === undefined ? undefined : keep.find((each) => isWithin(`/${each}`, `/${path}`));
  if (kept !== undefined) throw invalid(`cannot keep "${kept}": --with-data restores all of volume ${source}`);
}

/** A service that keeps its version may still have the change of an earlier rollback. */
function isRestored({ filesChange, source }: Mount, { deployed }: Comparison): boolean {
  return (
    filesChange?.restoresExcept !== undefined &&
    !deployed.some((each) => each.source === source && each.filesChange?.atMs === filesChange.atMs)
  );
}

function checkFile({ hostname, state, volume }: BoundFileCopy, { deployed, mounts, release }: Comparison): void {
  const contentsIn = (all: readonly Mount[]): readonly string[] =>
    all.flatMap(({ source, volumeSeed }) => (source === volume ? (volumeSeed?.files?.content ?? []) : []));
  if (contentsIn(mounts).every((content) => [state?.content, ...contentsIn(deployed)].includes(content))) return;
  const path = mounts.find(({ source }) => source === volume)?.volumeLabels[FILE_LABEL];
  if (path === undefined) return;
  throw preconditionError(
    `${path} has changed both since release ${release} and in volume ${volume} on ${hostname}: to keep the cluster's and roll back the rest, add --keep ${shellWord(path)}`,
  );
}

/** Returns the mounts' subpaths in which nothing changes. */
async function untouchedIn(
  client: OperationClient,
  volume: DirectoryVolume,
  comparison: Comparison,
): Promise<readonly string[]> {
  const { deployed, mounts, release, rewound, stack } = comparison;
  const { name, nodeIds, path } = volume;
  const restored = mounts.filter((mount) => mount.source === name && isRestored(mount, comparison));
  const [mount] = restored;
  if (mount === undefined || rewound.includes(name)) return [];
  const keep = `add --keep ${shellWord(path)} to roll back the rest`;
  const ask = (nodeId: string): Promise<Restoration | Error> =>
    restorationOf(client, { stack, nodeId, volume: name }, mount).catch((error: unknown) => {
      if (!isSwarmError(error, "Unavailable")) throw error;
      return rewrap(error, `cannot compare ${path} with volume ${name}: ${errorText(error)}; try again, or ${keep}`);
    });
  const results = await Promise.all(nodeIds.map(ask));
  // A node that does not answer checks its own copy later.
  const answers = results.filter((each): each is Restoration => !(each instanceof Error));
  if (answers.length === 0 && results[0] instanceof Error) throw results[0];
  const listed = (key: "conflicts" | "missing"): string =>
    shortList(
      [...new Set(answers.flatMap((each) => each[key]))].map((each) => textOf(each) || "all files"),
      FILES_SHOWN_MAX,
    );
  if (answers.some(({ missing }) => missing.length > 0))
    throw preconditionError(
      `the cluster does not have what release ${release} had in ${path} (${listed("missing")}): check that out and run "tsswarm up", or ${keep}`,
    );
  if (answers.some(({ conflicts }) => conflicts.length > 0))
    throw preconditionError(
      `${path} has files that changed both since release ${release} and in volume ${name} (${listed("conflicts")}): ` +
        `${keep}; unless it is a database, name single files with that flag instead`,
    );
  if (answers.length < results.length) return [];
  const touched = new Set(answers.flatMap(({ edited }) => edited.flatMap((each) => [...selfAndParents(each)])));
  // A change that no task has applied yet is superseded.
  const appliedAtMs = Math.min(...answers.map(({ changedAtMs }) => changedAtMs));
  const pending = deployed.flatMap(({ filesChange: change, source }) =>
    source === name && change !== undefined && change.atMs > appliedAtMs ? change : [],
  );
  const users = [...restored, ...deployed.filter(({ source }) => source === name)];
  return [...new Set(users.map(({ volumeSubpath }) => volumeSubpath))].filter(
    (volumeSubpath) =>
      !touched.has(nameOf(volumeSubpath)) && !pending.some((change) => seesChange({ volumeSubpath }, change)),
  );
}
