// `tsswarm image ls`, `tsswarm images`.

import type { Command } from "commander";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { Image } from "../../../proto/gen/local.ts";
import { selectImages } from "../../../proto/model/image/filter.ts";
import { type Context, inform } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP, addUnsupportedFlags, filterOption, filtersOf } from "../options.ts";

interface LsOptions extends ListOptions {
  readonly all?: boolean;
  readonly digests?: boolean;
  readonly trunc: boolean;
}

const NONE = "<none>";
const REPOSITORY_AND_TAG: Columns = [
  ["REPOSITORY", "Repository"],
  ["TAG", "Tag"],
];
const OTHERS: Columns = [
  ["IMAGE ID", "ID"],
  ["CREATED", "CreatedSince"],
  ["SIZE", "Size"],
];
/** A user who types `images ls` means `image ls`. */
const IMAGE_SUBCOMMANDS: ReadonlySet<string> = new Set([
  "history",
  "import",
  "inspect",
  "list",
  "load",
  "ls",
  "prune",
  "pull",
  "push",
  "rm",
  "save",
  "tag",
]);

export function addLs(command: Command, context: Context): void {
  command
    .description("List images")
    .argument("[REPOSITORY[:TAG]]")
    .option("-a, --all", "Show all images (no effect: images are never hidden)")
    .option("--digests", "Show digests")
    .addOption(filterOption("before, dangling, label, reference, since, until"))
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Don't truncate output")
    .option("-q, --quiet", "Only show image IDs")
    .action((name: string | undefined, options: LsOptions) => listImages(context, name, options));
  addUnsupportedFlags(command, { "--tree": "a node stores each image for only one platform" });
}

async function listImages(context: Context, name: string | undefined, options: LsOptions): Promise<void> {
  const { signal } = context;
  const filters = filtersOf([...(options.filter ?? []), ...(name === undefined ? [] : [`reference=${name}`])]);
  const { images } = await (await context.local()).listImages({}, { signal });
  const now = context.now();
  const shown = [...selectImages(images, { filters, nowMs: now })].sort((a, b) => b.createdAtMs - a.createdAtMs);
  const withDigests = options.digests === true || options.format?.includes(".Digest") === true;
  const rows = shown.flatMap((image) => imageRows(image, { now, truncate: options.trunc, withDigests }));
  const digests: Columns = options.digests === true ? [["DIGEST", "Digest"]] : [];
  printList(context, { rows, columns: [...REPOSITORY_AND_TAG, ...digests, ...OTHERS], id: "ID" }, options);
  if (rows.length === 0 && name !== undefined && IMAGE_SUBCOMMANDS.has(name))
    inform(context, `No images found matching "${name}": did you mean "tsswarm image ${name}"?`);
}

interface View {
  readonly now: number;
  readonly truncate: boolean;
  readonly withDigests: boolean;
}

/** Returns a row per tag and, if digests are requested, per digest of the tag's repository. */
export function imageRows(image: Image, view: View): readonly Row[] {
  const digests = image.repoDigests.map((name) => splitAt(name, name.indexOf("@")));
  const tags = image.tags.map((name) => splitAt(name, name.lastIndexOf(":")));
  const named = tags.flatMap(([repository, tag]) => {
    const own = view.withDigests ? digests.filter(([other]) => other === repository) : [];
    return own.length === 0 ? [[repository, tag, NONE]] : own.map(([, digest]) => [repository, tag, digest]);
  });
  // Digests remain after a repository's tags are removed. They are shown only if the image has no tags.
  const untagged = tags.length > 0 ? [] : digests.map(([repository, digest]) => [repository, NONE, digest]);
  const all = [...named, ...untagged];
  return (all.length === 0 ? [[NONE, NONE, NONE]] : all).map(([Repository = NONE, Tag = NONE, Digest = NONE]) => ({
    ...commonFields(image, view),
    Repository,
    Tag,
    Digest,
  }));
}

function commonFields(image: Image, { now, truncate }: View): Row {
  const { createdAtMs, id, sizeBytes } = image;
  const isKnown = createdAtMs > 0;
  return {
    ID: truncate ? id.replace(/^sha256:/, "").slice(0, 12) : id,
    CreatedSince: isKnown ? ago(createdAtMs, now) : "N/A",
    CreatedAt: isKnown ? new Date(createdAtMs).toISOString().replace(/T(.*)\.\d+Z$/, " $1 +0000 UTC") : "N/A",
    Size: printDecimalBytes(sizeBytes),
    Containers: String(image.containers),
  };
}

function splitAt(name: string, at: number): readonly [string, string] {
  return [name.slice(0, at), name.slice(at + 1)];
}
