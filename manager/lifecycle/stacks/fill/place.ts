// Chooses the node, options and labels of each copy that `--data-from` makes, by the rules of the planned services.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { VolumeRestore } from "../../../../proto/gen/backups.ts";
import { FilledVolume, type FillSource, FillSource_Kind, type PlannedScrub } from "../../../../proto/gen/data-fills.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import { DATA_FROM } from "../../../../proto/model/features.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import type { NormalizedVolumeRestore } from "../../../../proto/model/volume/objects.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { restoreTargetOf } from "../../../mechanisms/volumes/backups/restore-target.ts";
import { abandonedCopy } from "../../../mechanisms/volumes/backups/restores.ts";
import { hostOf } from "../../../mechanisms/volumes/copies.ts";
import { SWITCHING, checkVolumeStart } from "../../../mechanisms/volumes/operations/sources.ts";
import { needsOf } from "../../../mechanisms/volumes/placement/rule.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Draft } from "../plan/draft.ts";
import type { Pair } from "./pairs.ts";
import { scrubbedWith } from "./scrubs.ts";
import { restoreSourceOf } from "./sources.ts";

/** One without uses is a scratch copy. */
export type Copying = Pair & { readonly source: FillSource };

interface Rules {
  /** The source. */
  readonly stack: string;
  readonly scrubs: readonly PlannedScrub[];
  readonly limits: NodeNeeds | undefined;
}

/** Scratch copies must come last. Throws FailedPrecondition. */
export function placeCopies(
  draft: Draft,
  copies: readonly Copying[],
  { limits, scrubs, stack }: Rules,
): FilledVolume[] {
  const placed: FilledVolume[] = [];
  // Those that have data can only stay where they are, so the others follow them.
  for (const copy of copies.toSorted((a, b) => Number(b.hasData) - Number(a.hasData))) {
    const { from, hasData: overwrites, name, source, uses } = copy;
    const view = plannedView(draft, placed);
    const together = scrubbedWith(scrubs, [from]);
    const mount = mountOf(copy);
    checkVolumeStart(draft.real, { kind: "restore", volume: name, overrides: overwrites ? SWITCHING : [] });
    const { needs, node, services, warnings } = restoreTargetOf(view, {
      name,
      node: view.nodes.get(placed.find((other) => together.has(other.from))?.nodeId ?? ""),
      isSized: sizedOptionsOf(mount) !== undefined,
      needsRestic: source.kind === FillSource_Kind.BACKUP,
      from: restoreSourceOf(source, { stack, volume: from }),
      level: DATA_FROM.level,
      // Readers and jobs give a volume no home, but must reach it too.
      limits: [...uses.map(({ service }) => needsOf(view, service)), ...(limits ? [limits] : [])],
    });
    const left = abandonedCopy(view, { nodeId: node.id, services, volume: name });
    const obstacle = left ? `its data is on ${hostOf(view, left)}, which cannot get the copy` : warnings[0];
    if (obstacle !== undefined) throw preconditionError(`cannot fill volume ${name}: ${obstacle}`);
    const isScratch = uses.length === 0;
    placed.push(
      FilledVolume.create({ name, from, isScratch, overwrites, mount, nodeId: node.id, services, needs, source }),
    );
  }
  return placed;
}

function mountOf({ uses }: Copying): Mount {
  const mounts = uses.map(({ mount }) => mount);
  const own = mounts.find((mount) => sizedOptionsOf(mount) !== undefined) ?? mounts[0] ?? Mount.create();
  const { volumeLabels, volumeOptions } = own;
  const filesChange = own.filesChange && { atMs: own.filesChange.atMs };
  return Mount.create({ type: Mount_Type.VOLUME, volumeOptions, volumeLabels, filesChange });
}

/** The cluster with the planned services, and with a restore for each copy that has its node. */
function plannedView({ real, view }: Draft, placed: readonly FilledVolume[]): ReadTx {
  const planned = placed.map(({ name, nodeId, services }) =>
    withMeta(VolumeRestore.create({ id: name, volume: name, nodeId, services })),
  );
  const all = (): readonly NormalizedVolumeRestore[] => [...real.volumeRestores.all(), ...planned];
  const byVolume = (name: string): readonly NormalizedVolumeRestore[] => all().filter(({ volume }) => volume === name);
  const volumeRestores = { ...real.volumeRestores, all, byVolume, count: () => all().length };
  return { ...real, services: view.services, networks: view.networks, volumeRestores };
}
