// `tsswarm secret` and `tsswarm config`, which have the same subcommands.

import type { Command } from "commander";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { ago } from "../../../proto/base/units.ts";
import type { FileDetails, VersionUse } from "../../../proto/gen/files.ts";
import { normalizeFile } from "../../../proto/model/objects.ts";
import { FILE_BYTES_MAX, FILE_KINDS, type FileKindName } from "../../../proto/model/secrets/files.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { pretty } from "../../client/describe/pretty.ts";
import { NO_DRIVERS, fileJson } from "../../docker/json/files.ts";
import { isoTime } from "../../docker/json/value.ts";
import type { DefineCommand } from "../command-types.ts";
import { type Context, print } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, addUnsupportedFlags, collect, filterOption, filtersOf, labelsOf } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { readContent } from "./content.ts";
import { type SetOptions, setContent } from "./set.ts";
import { addConfirmOption } from "../protected-stacks.ts";

interface CreateOptions {
  readonly label?: readonly string[];
  readonly templateDriver?: string;
}

export function fileCommands(noun: FileKindName): DefineCommand {
  return (command, context) => {
    addWrites(command, context, noun);
    addReads(command, context, noun);
  };
}

function addWrites(command: Command, context: Context, noun: FileKindName): void {
  const { signal } = context;
  const kind = FILE_KINDS[noun];
  const read = (path?: string): Promise<Buffer> =>
    readContent(context, path, { what: noun, bytesMax: FILE_BYTES_MAX[noun] });

  const create = command
    .command("create")
    .description(`Create a ${noun} from a file or STDIN as content`)
    .argument("<name>")
    .argument("[file]")
    .option("-l, --label <list>", `Set labels on the ${noun}`, collect)
    .option("--template-driver <string>", 'Template driver ("golang")')
    .action(async (name: string, path: string | undefined, { label, templateDriver = "" }: CreateOptions) => {
      const request = { kind, spec: { name, labels: labelsOf(label), templateDriver }, data: await read(path) };
      print(context, (await (await context.control()).createFile(request, { signal })).id);
    });
  if (noun === "secret") addUnsupportedFlags(create, { "-d, --driver <string>": NO_DRIVERS });

  command
    .command("set")
    .description(`Replace a ${noun}'s content from a file or STDIN and update the services that use it`)
    .argument(`<${noun}>`)
    .argument("[file]")
    .option("-d, --detach", "Exit immediately instead of waiting for the services to converge")
    .option("-q, --quiet", "Suppress progress output")
    .action(async (ref: string, path: string | undefined, options: SetOptions) =>
      setContent(context, { kind, ref, data: await read(path) }, options),
    );

  addConfirmOption(command.command("rm"), context)
    .alias("remove")
    .description(`Remove one or more ${noun}s`)
    .argument(`<${noun}...>`)
    .action(async (refs: readonly string[]) => {
      const control = await context.control();
      await forEachRef(context, refs, async (ref) => {
        await control.removeFile({ kind, ref }, { signal });
        print(context, ref);
      });
    });
}

function addReads(command: Command, context: Context, noun: FileKindName): void {
  const { signal } = context;
  const kind = FILE_KINDS[noun];

  command
    .command("ls")
    .alias("list")
    .description(`List ${noun}s`)
    .addOption(filterOption("id, label, name"))
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .action(async (options: ListOptions) => {
      const request = { kind, filters: filtersOf(options.filter), withData: false };
      const { files } = await collectPages((await context.control()).listFiles(request, { signal }));
      const rows = files.map((details) => fileRow(noun, details, context.now()));
      printList(context, { rows, columns: columnsOf(noun), id: "ID" }, options);
    });

  command
    .command("inspect")
    .description(`Display detailed information on one or more ${noun}s`)
    .argument(`<${noun}...>`)
    .option("-f, --format <string>", FORMAT_HELP)
    .option("--pretty", "Print the information in a human friendly format")
    .action(async (refs: readonly string[], options: { format?: string; pretty?: boolean }) => {
      const control = await context.control();
      await inspectObjects(context, {
        refs,
        format: options.format,
        get: (ref) => control.getFile({ kind, ref }, { signal }),
        json: fileJson,
        pretty: options.pretty === true ? prettyFile : undefined,
      });
    });
}

function columnsOf(noun: FileKindName): Columns {
  const driver: Columns = noun === "secret" ? [["DRIVER", "Driver"]] : [];
  return [["ID", "ID"], ["NAME", "Name"], ...driver, ["CREATED", "CreatedAt"], ["UPDATED", "UpdatedAt"]];
}

function fileRow(noun: FileKindName, { file }: FileDetails, nowMs: number): Row {
  const { id, meta, spec } = normalizeFile(file);
  return {
    CreatedAt: ago(meta.createdAtMs, nowMs),
    ...(noun === "secret" ? { Driver: "" } : {}),
    ID: id,
    Labels: labelTexts(spec.labels).join(","),
    Name: spec.name,
    UpdatedAt: ago(meta.updatedAtMs, nowMs),
  };
}

function prettyFile({ data, file, isEmpty, versions }: FileDetails): string {
  const { current, id, meta, spec } = normalizeFile(file);
  const versionText = ({ createdAtMs, number, services }: VersionUse): string =>
    `${number}${number === current ? " (current)" : ""}, of ${isoTime(createdAtMs)}${services.length === 0 ? "" : `: ${services.join(", ")}`}`;
  const info = pretty([
    ["ID", id],
    ["Name", spec.name],
    ["Labels", labelTexts(spec.labels)],
    ["Template driver", spec.templateDriver],
    ["Created at", isoTime(meta.createdAtMs)],
    ["Updated at", isoTime(meta.updatedAtMs)],
    ["Content", isEmpty ? "none (restored from an unencrypted backup)" : ""],
    ["Versions", versions.map(versionText)],
  ]);
  return data.length === 0
    ? info
    : `${info}Data:\n${sanitizeText(Buffer.from(data).toString().replaceAll("\r\n", "\n"))}`;
}
