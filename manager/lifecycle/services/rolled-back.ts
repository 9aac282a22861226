// Keeps a release that `tsswarm rollback` took back from returning with another change.

import { MountedImage } from "../../../proto/gen/specs.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import type { NormalizedServiceSpec as Spec } from "../../../proto/model/objects.ts";
import { isGood, reverterOf } from "../../../proto/model/service/releases.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { withoutKeptVolumes } from "../../../proto/model/volume/anonymous.ts";
import { mapReferences } from "../../mechanisms/secret-store/references.ts";
import { revisionsIn } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { makesSameTasks } from "./last-working.ts";

/** The release that changing a service to `spec` would bring back: its image or its tasks are in no good release. */
export function revertedReleaseOf(
  view: ReadTx,
  spec: Spec,
): { readonly number: number; readonly revision: number } | undefined {
  const releases = view.stackVersions
    .byStack(spec.labels[STACK_LABEL] ?? "")
    .toSorted((a, b) => b.sequence - a.sequence);
  const reverted = releases.filter((each) => (reverterOf(releases, each)?.deploymentId ?? "") !== "");
  if (reverted.length === 0) return undefined;
  const digest = imageDigestOf(spec.task.container);
  const likenesses = [
    (other: Spec): boolean => digest !== undefined && imageDigestOf(other.task.container) === digest,
    (other: Spec): boolean => makesSameTasks(plain(other), plain(spec)),
  ];
  for (const isLike of likenesses) {
    const matches = releases.flatMap((release) => {
      const revision = revisionsIn(view, release).get(spec.name);
      return revision !== undefined && isLike(revision.spec) ? { release, revision } : [];
    });
    const found = matches.find(({ release }) => reverted.includes(release));
    if (found !== undefined && !matches.some(({ release }) => isGood(releases, release)))
      return { number: found.release.number, revision: found.revision.number };
  }
  return undefined;
}

/** A rollback stores the earlier content of a config as a new version, so versions say nothing about the content. */
function plain(spec: Spec): Spec {
  const restarted = withoutKeptVolumes({ ...spec, task: { ...spec.task, forceUpdate: 0 } });
  // The same files are sent with another time and another list, so only their hash counts.
  const mounts = restarted.task.container.mounts.map(({ volumeSeed: seed, ...mount }) => ({
    ...mount,
    filesChange: undefined,
    volumeSeed: seed && MountedImage.create({ digest: seed.files?.content ?? "" }),
  }));
  return mapReferences(withMounts(restarted, mounts), (reference) => ({ ...reference, version: 0 }));
}
