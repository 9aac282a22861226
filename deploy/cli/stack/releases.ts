// `tsswarm releases`: a stack's history.

import type { Command } from "commander";
import { notFound } from "../../../proto/base/errors.ts";
import { printTimestamp } from "../../../proto/base/timestamp.ts";
import { ago } from "../../../proto/base/units.ts";
import type { Release } from "../../../proto/gen/releases.ts";
import { commitText, listReleases, releaseStatus } from "../../client/queries/releases.ts";
import type { Context } from "../context.ts";
import { type Columns, printList } from "../format/list.ts";
import { FORMAT_HELP } from "../options.ts";
import { type StackFlag, addStackFlag, selectStack } from "./here.ts";
import { count } from "../../../proto/base/text.ts";

interface ListFlags {
  readonly format?: string;
  readonly quiet?: boolean;
}

const COLUMNS: Columns = [
  ["RELEASE", "Release"],
  ["STATUS", "Status"],
  ["CREATED", "CreatedSince"],
  ["AUTHOR", "Author"],
  ["COMMIT", "Commit"],
  ["DATA BEFORE", "Snapshots"],
  ["CHANGE", "Change"],
  ["MESSAGE", "Message"],
];

export function addReleases(command: Command, context: Context): void {
  addStackFlag(command)
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display the numbers")
    .argument("[stack]")
    .action(async (stack: string | undefined, flags: ListFlags & StackFlag) =>
      showReleases(context, (await selectStack(context, flags, stack)).name, flags),
    );
}

export async function showReleases(context: Context, name: string, flags: ListFlags): Promise<void> {
  const releases = await listReleases(context, { name });
  if (releases.length === 0) throw notFound(`stack ${name} is not deployed: see "tsswarm stack ls"`);
  const hasSnapshots = releases.some(({ snapshottedVolumes }) => snapshottedVolumes.length > 0);
  const columns = COLUMNS.filter(([, field]) => hasSnapshots || field !== "Snapshots");
  printList(context, { rows: releases.map((each) => rowOf(each, context.now())), columns, id: "Release" }, flags);
}

function rowOf(release: Release, nowMs: number): Readonly<Record<string, string>> {
  const { author, createdAtMs, images, note, number, snapshottedVolumes } = release;
  return {
    Release: String(number),
    Status: releaseStatus(release),
    CreatedAt: printTimestamp(createdAtMs),
    CreatedSince: ago(createdAtMs, nowMs),
    Author: author,
    Commit: commitText(release),
    Snapshots: snapshottedVolumes.length === 0 ? "" : count(snapshottedVolumes.length, "volume"),
    Change: note?.action ?? "deploy",
    Message: note?.message ?? "",
    Images: Object.entries(images)
      .map(([service, image]) => `${service}=${image}`)
      .join(),
  };
}
