// The subcommands of `tsswarm service` that work with revisions: history, diff and rollback.

import type { Command } from "commander";
import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { UINT32_MAX } from "../../../proto/base/integer.ts";
import { ago } from "../../../proto/base/units.ts";
import { shortImageName } from "../../../proto/model/image/service-image.ts";
import {
  type NormalizedRevision,
  type NormalizedServiceSpec,
  normalizeRevision,
} from "../../../proto/model/objects.ts";
import { completionsOf, replicasOf } from "../../../proto/model/service/mode.ts";
import { specDifferences } from "../../../proto/model/service/spec-diff.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type ValueOptions, shownDifferences } from "../../../proto/model/service/hidden-values.ts";
import { rollbackService } from "../../client/operations/service/rollback.ts";
import { networkNameResolver } from "../../client/queries/network-names.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { FORMAT_HELP, parseIntegerFlag, showValuesOption } from "../options.ts";
import { addDetachFlag, addQuietFlag, addYesFlag } from "./options.ts";
import { showProgress } from "./progress.ts";

const COLUMNS: Columns = [
  ["REVISION", "Revision"],
  ["CREATED", "CreatedSince"],
  ["AUTHOR", "Author"],
  ["ACTION", "Action"],
  ["IMAGE", "Image"],
  ["REPLICAS", "Replicas"],
];

export function addRevisions(command: Command, context: Context): void {
  command
    .command("history")
    .description("Show the revision history of a service")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display revision numbers")
    .argument("<service>")
    .action((ref: string, options: ListOptions) => serviceHistory(context, ref, options));

  command
    .command("diff")
    .description("Show the differences between two revisions of a service (default: the last two)")
    .argument("<service>")
    .argument("[revision]")
    .argument("[revision2]")
    .addOption(showValuesOption())
    .action((ref: string, from: string | undefined, to: string | undefined, flags: ValueOptions) =>
      serviceDiff(context, { ref, numbers: [from, to].filter((text) => text !== undefined) }, flags),
    );

  addYesFlag(addQuietFlag(addDetachFlag(command.command("rollback"))))
    .description("Revert changes to a service's configuration")
    .option("--to <uint>", "Revision to roll back to (default: the previous one)")
    .argument("<service>")
    .action(
      (ref: string, { detach, quiet, to, yes }: { to?: string; detach?: boolean; quiet?: boolean; yes?: boolean }) => {
        const revision = to === undefined ? 0 : parseIntegerFlag(to, { flag: "--to", min: 1, max: UINT32_MAX });
        const request = { ref, revision, detach, confirm: confirmUnless(context, yes) };
        return showProgress(context, { ref, quiet }, (on) => rollbackService(context, request, on));
      },
    );
}

async function serviceHistory(context: Context, ref: string, options: ListOptions): Promise<void> {
  const revisions = await revisionsOf(context, ref);
  const rows = revisions.map((revision) => ({
    Revision: String(revision.number),
    CreatedSince: ago(revision.meta.createdAtMs, context.now()),
    CreatedAt: new Date(revision.meta.createdAtMs).toISOString(),
    Author: revision.author,
    Action: revision.action,
    Image: shortImageName(revision.spec.task.container),
    Replicas: String(replicasOf(revision.spec) ?? completionsOf(revision.spec) ?? ""),
  }));
  printList(context, { rows, columns: COLUMNS, id: "Revision" }, options);
}

/** Compares two revisions. One number is compared with the latest revision, and none means the last two. */
async function serviceDiff(
  context: Context,
  { numbers, ref }: { readonly ref: string; readonly numbers: readonly string[] },
  flags: ValueOptions,
): Promise<void> {
  const revisions = await revisionsOf(context, ref);
  const [newest, before] = revisions;
  const [from = before?.number, to = newest?.number] = numbers.map((text) =>
    parseIntegerFlag(text, { flag: "the revision", min: 1, max: UINT32_MAX }),
  );
  if (from === undefined || to === undefined)
    throw preconditionError(`service ${ref} has only one revision, so there is nothing to compare`);
  const named = await networkNameResolver(context);
  const specOf = (number: number): NormalizedServiceSpec => {
    const found = revisions.find((revision) => revision.number === number);
    if (found !== undefined) return named(found.spec);
    const available = revisions.map((revision) => revision.number).join(", ");
    throw notFound(`service ${ref} has no revision ${number}: available revisions are ${available}`);
  };
  const lines = shownDifferences(specDifferences(specOf(from), specOf(to)), flags);
  if (lines.length === 0) print(context, `revisions ${from} and ${to} are the same`);
  for (const line of lines) print(context, line);
}

/** Newest first. */
async function revisionsOf(context: Context, ref: string): Promise<readonly NormalizedRevision[]> {
  const control = await context.control();
  const { revisions } = await collectPages(control.listRevisions({ ref }, { signal: context.signal }));
  return revisions.map(normalizeRevision);
}
