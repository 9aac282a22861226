// Deploys good and broken releases of a project with edits to its bound directory, as `tsswarm up` does, and cancels them.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { type FilesChange, type Mount, MountedImage, ProjectFiles } from "../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { STACK_LABEL, hasEnded } from "../../../proto/model/service/stack.ts";
import { DIRECTORY_LABEL } from "../../../proto/model/volume/directory.ts";
import { isFinished } from "../../../proto/model/volume/jobs.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { singleCopy, specOf } from "../../support/clusters/volume-cluster.ts";
import { SHORT_UPDATE, pick } from "../updates/specs.ts";
import type { Command, Feature, Leader, World } from "./feature.ts";
import { releaseOf, sentFileChecks } from "./sent-file-checks.ts";
import { PROJECT, PROJECT_VOLUME } from "./stack.ts";

const PATH = "./site";
const WRITER = `${PROJECT}_app`;
const READER = `${PROJECT}_web`;
const MOUNT = singleCopy(PROJECT_VOLUME, { volumeLabels: { [STACK_LABEL]: PROJECT, [DIRECTORY_LABEL]: PATH } });
const KINDS = ["good", "good", "good", "bad", "crash", "unhealthy"];
const TIMEOUT_MS = 30_000;

export function sentFiles(world: World): Feature {
  const { seed, trace } = world;
  // Seeds that are multiples of 3 restore an older state, which may not know the volume's changes.
  if (seed % 3 !== 2) return {};
  const random = seededRandom(seed + 1);
  let hasEdited = false;
  const send = async ({ control }: Leader, mount: Mount, kinds: readonly string[] = []): Promise<void> => {
    const services = [WRITER, READER].map((name, index) => {
      // A drain can move the volume, so write-checks.ts follows its data instead of hosts.ts.
      const base = specOf(name, [{ ...mount, readOnly: name === READER }], { labels: { exempt: "empty" } });
      const task = { ...base.task, container: { ...base.task.container, image: `${kinds[index] ?? "good"}:1` } };
      return { ...StackService.create(), spec: { ...base, task, update: SHORT_UPDATE, rollback: SHORT_UPDATE } };
    });
    trace(`up with ${JSON.stringify(mount.filesChange ?? "no edits")} ${kinds.join(" ")}`);
    const timeoutMs = mount.filesChange === undefined ? 5 * TIMEOUT_MS : TIMEOUT_MS;
    const stack = { ...StackSpec.create({ name: PROJECT }), services };
    await collectPages(control.deployStack(stackMessages(stack, { timeoutMs }), LOCAL));
  };
  const up: Command = async (leader) => {
    const { control, store } = leader;
    if (isDeploying(store.view())) {
      if (hasEdited && random.float() < 0.03) await control.cancelDeployment({ stack: PROJECT, requestId: "" }, LOCAL);
      return;
    }
    const { nextChangeMs: atMs, volumes } = await control.listDirectoryVolumes({ ref: PROJECT }, LOCAL);
    if (!isDeployed(store.view())) await send(leader, withSeed(undefined));
    else if (volumes.length > 0) {
      hasEdited = true;
      const mount = withSeed({ atMs, untouched: [], replaces: random.float() < 0.5 });
      await send(leader, mount, random.float() < 0.5 ? [pick(random, KINDS)] : ["good", pick(random, KINDS)]);
    }
  };
  const isSettling = (undo: boolean) => (view: ReadTx) =>
    view.volumeJobs
      .all()
      .some((job) => job.work?.$case === "settle" && job.work.value.undo === undo && !isFinished(job));
  return {
    ...sentFileChecks(world),
    react: up,
    // More edits would hide what the last deploy has left.
    repair: async (leader) => {
      const view = leader.store.view();
      if (isDeploying(view)) throw preconditionError(`a deploy of ${PROJECT} does not end`);
      await send(leader, isDeployed(view) ? MOUNT : withSeed(undefined));
    },
    isRare: true,
    phases: {
      "sent files: deploying": (view) => hasEdited && isDeploying(view),
      "sent files: undoing": isSettling(true),
      "sent files: deleting what was replaced": isSettling(false),
    },
  };
}

function isDeployed(view: ReadTx): boolean {
  return view.services.byName(WRITER).length > 0;
}

function isDeploying(view: ReadTx): boolean {
  return !view.deployments.byStack(PROJECT).every(hasEnded);
}

function withSeed(filesChange: FilesChange | undefined): Mount {
  const files = ProjectFiles.create({ path: PATH, stack: PROJECT, content: releaseOf(filesChange) });
  const digest = `sha256:${String(filesChange?.atMs ?? 0).padStart(64, "0")}`;
  return { ...MOUNT, filesChange, volumeSeed: MountedImage.create({ subpath: FILES_ENTRY, digest, files }) };
}
