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
  const releases = await listReleases(context, { name, withSnapshots: flags.quiet !== true });
  if (releases.length === 0) throw notFound(`stack ${name} is not deployed: see "tsswarm stack ls"`);
  const hasSnapshots = releases.some((each) => snapshotsText(each) !== "");
  const columns = COLUMNS.filter(([, field]) => hasSnapshots || field !== "Snapshots");
  printList(context, { rows: releases.map((each) => rowOf(each, context.now())), columns, id: "Release" }, flags);
}

function rowOf(release: Release, nowMs: number): Readonly<Record<string, string>> {
  const { author, createdAtMs, images, note, number } = release;
  return {
    Release: String(number),
    Status: releaseStatus(release),
    CreatedAt: printTimestamp(createdAtMs),
    CreatedSince: ago(createdAtMs, nowMs),
    Author: author,
    Commit: commitText(release),
    Snapshots: snapshotsText(release),
    Change: note?.action ?? "deploy",
    Message: note?.message ?? "",
    Images: Object.entries(images)
      .map(([service, image]) => `${service}=${image}`)
      .join(),
  };
}

function snapshotsText({ snapshottedVolumes: reached, unreachableVolumes: unreachable }: Release): string {
  return [
    ...(reached.length === 0 ? [] : [count(reached.length, "volume")]),
    ...(unreachable.length === 0 ? [] : [`${unreachable.length} unreachable`]),
  ].join(", ");
}
