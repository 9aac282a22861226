// `tsswarm service history` and `service diff`: lists a service's revisions and compares them.

import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import {
  type NormalizedRevision,
  type NormalizedServiceSpec,
  normalizeRevision,
} from "../../../proto/model/objects.ts";
import { shortImageName } from "../../../proto/model/image/service-image.ts";
import { completionsOf, replicasOf } from "../../../proto/model/service/mode.ts";
import { specDifferences } from "../../../proto/model/service/spec-diff.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, print } from "../context.ts";
import { type Columns, type ListOptions, printList } from "../format/list.ts";
import { parseIntegerFlag } from "../options.ts";
import { networkNameResolver } from "../../client/queries/network-names.ts";

const COLUMNS: Columns = [
  ["REVISION", "Revision"],
  ["CREATED", "CreatedSince"],
  ["AUTHOR", "Author"],
  ["ACTION", "Action"],
  ["IMAGE", "Image"],
  ["REPLICAS", "Replicas"],
];
const REVISION_MAX = 4_294_967_295;

export async function serviceHistory(context: Context, ref: string, options: ListOptions): Promise<void> {
  const revisions = await revisionsOf(context, ref);
  const rows = revisions.map((revision) => ({
    Revision: String(revision.number),
    CreatedSince: `${humanDuration(Math.max(0, context.now() - revision.meta.createdAtMs))} ago`,
    CreatedAt: new Date(revision.meta.createdAtMs).toISOString(),
    Author: revision.author,
    Action: revision.action,
    Image: shortImageName(revision.spec.task.container),
    Replicas: String(replicasOf(revision.spec) ?? completionsOf(revision.spec) ?? ""),
  }));
  printList(context, { rows, columns: COLUMNS, id: "Revision" }, options);
}

/** Compares two revisions. One number is compared with the latest revision, and none means the last two. */
export async function serviceDiff(context: Context, ref: string, numbers: readonly string[]): Promise<void> {
  const revisions = await revisionsOf(context, ref);
  const [newest, before] = revisions;
  const [from = before?.number, to = newest?.number] = numbers.map((text) =>
    parseIntegerFlag(text, { flag: "the revision", min: 1, max: REVISION_MAX }),
  );
  if (from === undefined || to === undefined)
    throw preconditionError(`service ${ref} has only one revision, so there is nothing to compare`);
  const named = await networkNameResolver(context);
  const specOf = (number: number): NormalizedServiceSpec => named(find(revisions, { ref, number }).spec);
  const lines = specDifferences(specOf(from), specOf(to));
  if (lines.length === 0) print(context, `revisions ${from} and ${to} are the same`);
  for (const line of lines) print(context, line);
}

/** Newest first. */
async function revisionsOf(context: Context, ref: string): Promise<readonly NormalizedRevision[]> {
  const control = await context.control();
  const { revisions } = await collectPages(control.listRevisions({ ref }, { signal: context.signal }));
  return revisions.map(normalizeRevision);
}

function find(
  revisions: readonly NormalizedRevision[],
  wanted: { readonly ref: string; readonly number: number },
): NormalizedRevision {
  const found = revisions.find(({ number }) => number === wanted.number);
  if (found !== undefined) return found;
  const there = revisions.map(({ number }) => number).join(", ");
  throw notFound(`service ${wanted.ref} has no revision ${wanted.number}: available revisions are ${there}`);
}
