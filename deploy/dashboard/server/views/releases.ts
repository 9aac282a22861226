// Serves a stack's releases.

import { capitalize } from "../../../../proto/base/text.ts";
import type { Release } from "../../../../proto/gen/releases.ts";
import { Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { commitText, listReleases, releaseStatus } from "../../../client/queries/releases.ts";
import { latestDeployments } from "../../../client/queries/snapshot.ts";
import type { Tone } from "../../api/common.ts";
import type { ReleaseRow, ReleaseViews } from "../../api/releases.ts";
import type { ViewHandler, ViewHandlers } from "../handlers.ts";
import { stackServices } from "./stacks.ts";

/** For views of records that are not watched, but usually change along with the stack's deployment or services. */
export const FOLLOWS_STACK: Omit<ViewHandler<{ readonly stack: string }, unknown>, "load"> = {
  throttleMs: 500,
  everyMs: 5_000,
  dependsOn: (snapshot, { stack = "" }) => [latestDeployments(snapshot).get(stack), ...stackServices(snapshot, stack)],
};

export const RELEASE_VIEWS: ViewHandlers<ReleaseViews> = {
  releases: {
    ...FOLLOWS_STACK,
    load: async ({ control, signal }, { stack: name = "" }) =>
      name === "" ? [] : (await listReleases({ control: () => Promise.resolve(control), signal }, { name })).map(rowOf),
  },
};

function rowOf(release: Release): ReleaseRow {
  const { author, createdAtMs: atMs, images, isRollbackTarget, isRunning, note, number, outcome } = release;
  return {
    number,
    status: { tone: toneOf(release), label: capitalize(releaseStatus(release)) },
    atMs,
    author,
    commit: commitText(release),
    change: note?.action ?? "deploy",
    message: note?.message ?? "",
    canRestore: !isRunning && outcome === Outcome.COMPLETE && Object.keys(images).length > 0,
    isRollbackTarget,
  };
}

function toneOf({ isRunning, outcome }: Release): Tone {
  if (outcome === Outcome.DEPLOYING) return "busy";
  if (outcome === Outcome.FAILED || outcome === Outcome.ROLLED_BACK) return "error";
  return isRunning ? "ok" : "neutral";
}
