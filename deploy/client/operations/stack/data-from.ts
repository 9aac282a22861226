// `--data-from` in a deploy's request, and the lines that describe its plan and progress.

import { invalid } from "../../../../proto/base/errors.ts";
import {
  type DataFill,
  type DataRequest,
  type FilledVolume,
  SkippedVolume_Cause as Cause,
  FillSource,
  FillSource_Kind as Kind,
  DataFill_Phase as Phase,
} from "../../../../proto/gen/data-fills.ts";
import { HIDDEN } from "../../../../proto/model/users/hidden.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import type { OnProgress } from "../../operation.ts";

export interface DataOptions {
  /** Before anything starts, the volumes that have no data get copies of those of this stack. */
  readonly dataFrom?: string | undefined;
  /** Also replaces the data that volumes have. */
  readonly refreshData?: boolean | undefined;
}

export interface DataEvent {
  readonly kind: "data";
  readonly fill: DataFill;
  /** As it was last reported. Undefined at first. */
  readonly before: DataFill | undefined;
}

export function dataRequestOf({ dataFrom, refreshData = false }: DataOptions): DataRequest | undefined {
  if (dataFrom === "") throw invalid("--data-from is empty: pass the name of a stack");
  if (dataFrom === undefined && refreshData) throw invalid("--refresh-data needs --data-from");
  return dataFrom === undefined ? undefined : { stack: dataFrom, refreshes: refreshData };
}

export function reportFill(
  onProgress: OnProgress<DataEvent>,
  { before, fill }: { readonly fill: DataFill | undefined; readonly before?: DataFill | undefined },
): void {
  if (fill !== undefined && fill.phase !== before?.phase) onProgress({ kind: "data", fill, before });
}

export function hasFilled(fill: DataFill | undefined): boolean {
  return fill !== undefined && fill.phase >= Phase.INSTALLING && fill.volumes.length > 0;
}

/** With `quiet`, only the plan has lines. */
export function fillLines({ before, fill }: DataEvent, { quiet }: { readonly quiet: boolean }): readonly string[] {
  const filled = fill.volumes.filter(({ isScratch }) => !isScratch);
  const plan = [
    ...filled.map((volume) => volumeLine(fill, volume)),
    ...fill.skipped.map(({ cause, name }) => `Volume ${name} ${skippedText(cause, fill.stack)}`),
  ];
  const progress: Partial<Record<Phase, string>> = {
    [Phase.COPYING]: fill.retries === 0 ? "copying" : "copying again, because a node restarted",
    ...(fill.scrubs.length > 0 && { [Phase.SCRUBBING]: "scrubbing" }),
    [Phase.DONE]: "done",
  };
  const state = quiet || filled.length === 0 ? undefined : progress[fill.phase];
  return [
    ...(before === undefined ? plan : []),
    ...(state === undefined ? [] : [`  data from ${fill.stack}: ${state}`]),
  ];
}

function volumeLine({ scrubs }: DataFill, { from, name, overwrites, source }: FilledVolume): string {
  const { atMs, id, kind } = source ?? FillSource.create();
  const what = {
    [Kind.SNAPSHOT]: "a snapshot",
    [Kind.REPLICA]: "a replica",
    [Kind.BACKUP]: `backup ${shortBackupId(id)}`,
  };
  const time = new Date(atMs).toISOString().replace(/\.\d+/, "");
  const services = scrubs.filter(({ covered }) => covered.includes(from)).map(({ service }) => service);
  // A deployer does not see the names of another stack's services.
  const by = services.includes(HIDDEN) ? "" : ` by ${[...new Set(services)].join(", ")}`;
  const scrubbed = services.length === 0 ? "not scrubbed" : `scrubbed${by}`;
  return `${overwrites ? "Refilling" : "Filling"} volume ${name} from ${what[kind]} of ${from} (${time}), ${scrubbed}`;
}

function skippedText(cause: Cause, source: string): string {
  const texts: Readonly<Record<Cause, string>> = {
    [Cause.HAS_DATA]: "keeps its data: add --refresh-data to replace it",
    [Cause.NOT_IN_SOURCE]: `is not filled: it has no counterpart in ${source}`,
    [Cause.NOT_IN_TARGET]: "is not copied: it has no counterpart in this stack",
    [Cause.SHARED]: "is not filled: it is external or shared",
    [Cause.PER_NODE]: "is not filled: each node has its own",
    [Cause.NOT_SCRUBBED]: `is not filled: no scrub of ${source} covers it`,
    [Cause.OTHER_FILES]: `is not filled: it gets this project's files, which differ from those of ${source}`,
    [Cause.NO_BACKUP]: `is not filled: it is anonymous, and ${source} has no backup of it`,
  };
  return texts[cause];
}
