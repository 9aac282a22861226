// `tsswarm ps`: lists this node's containers, including task containers.

import type { Command } from "commander";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { ContainerSummary } from "../../docker/json/responses.ts";
import { ownName } from "../../client/api/containers.ts";
import type { Context } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "../options.ts";
import { integer } from "./flags/field.ts";
import { portsText } from "./port.ts";

interface PsFlags extends ListOptions {
  readonly all?: boolean;
  readonly last?: number;
  readonly latest?: boolean;
  readonly size?: boolean;
  readonly trunc: boolean;
}

const COLUMNS: Columns = [
  ["CONTAINER ID", "ID"],
  ["IMAGE", "Image"],
  ["COMMAND", "Command"],
  ["CREATED", "RunningFor"],
  ["STATUS", "Status"],
  ["PORTS", "Ports"],
  ["NAMES", "Names"],
];

export function addPs(command: Command, context: Context): void {
  command
    .option("-a, --all", "Show all containers, including stopped ones")
    .option("-f, --filter <filter>", "Filter output based on conditions provided", collectFilter)
    .option("--format <string>", FORMAT_HELP)
    .option("-n, --last <int>", "Show the n most recently created containers", integer(-1))
    .option("-l, --latest", "Show the most recently created container")
    .option("--no-trunc", "Don't truncate output")
    .option("-q, --quiet", "Only display container IDs")
    .option("-s, --size", "Display total file sizes")
    .action(async (flags: PsFlags) => {
      const size = flags.size ?? flags.format?.includes(".Size");
      const limit = flags.last ?? (flags.latest === true ? 1 : undefined);
      const listed = await (
        await context.containers()
      ).list({ all: flags.all, limit, size, filters: filtersOf(flags.filter) });
      const rows = listed.map((container) => rowOf(container, { nowMs: context.now(), trunc: flags.trunc }));
      const columns: Columns = size === true ? [...COLUMNS, ["SIZE", "Size"]] : COLUMNS;
      printList(context, { rows, columns, id: "ID", labels: listed.map(({ Labels }) => Labels) }, flags);
    });
}

function rowOf(
  container: ContainerSummary,
  { nowMs, trunc }: { readonly nowMs: number; readonly trunc: boolean },
): Row {
  const { Created, Id, Image, Mounts, SizeRootFs = 0, SizeRw = 0 } = container;
  const cut = (text: string, width: number): string => (trunc ? ellipsis(text, width) : text);
  return {
    Command: JSON.stringify(cut(container.Command, 20)),
    CreatedAt: `${new Date(Created * 1_000).toISOString().slice(0, 19).replace("T", " ")} +0000 UTC`,
    ID: trunc ? Id.slice(0, 12) : Id,
    Image: trunc
      ? Image.replace(/^sha256:(.{12}).*/, "$1").replace(/^docker\.io\/(library\/)?|@sha256:.*/g, "")
      : Image,
    Labels: labelTexts(container.Labels).join(","),
    LocalVolumes: String(Mounts.filter(({ Driver }) => Driver === "local").length),
    Mounts: Mounts.map(({ Name, Source }) => cut(Name ?? Source, 15)).join(","),
    Names: ownName(container),
    Networks: Object.keys(container.NetworkSettings.Networks).join(","),
    Ports: portsText(container.Ports),
    RunningFor: ago(Created * 1_000, nowMs),
    Size: `${printDecimalBytes(SizeRw)}${SizeRootFs > 0 ? ` (virtual ${printDecimalBytes(SizeRootFs)})` : ""}`,
    State: container.State,
    Status: container.Status,
  };
}
