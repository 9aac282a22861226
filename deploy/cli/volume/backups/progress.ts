// Prints the progress of a backup or a restore, and names its subject.

import { invalid } from "../../../../proto/base/errors.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { OnProgress } from "../../../client/operation.ts";
import { type JobProgress, jobLine } from "../../../client/operations/volume/backup.ts";
import { type Context, inform } from "../../context.ts";
import { printing } from "../../progress.ts";

const LINE_INTERVAL_MS = 2_000;

/** The lines go to standard error, so that scripts can read the result. */
export function jobPrinter(context: Context, { quiet = false }: { quiet?: boolean } = {}): OnProgress<JobProgress> {
  let shown = { line: "", atMs: -Infinity };
  return printing<JobProgress>(context, (event) => {
    if (event.kind === "detached") {
      inform(context, "The operation continues in the background.");
      return;
    }
    const line = jobLine(event);
    const isEarly = event.waiting === "" && context.now() < shown.atMs + LINE_INTERVAL_MS;
    if (quiet || line === "" || line === shown.line || isEarly) return;
    shown = { line, atMs: context.now() };
    inform(context, line);
  });
}

/** The API's name for what a command is about: a volume, "" for the cluster's state, or undefined for neither. */
export function subjectOf(name: string | undefined, { clusterState }: { clusterState?: boolean }): string | undefined {
  if (name === undefined) return clusterState === true ? "" : undefined;
  if (clusterState === true) throw invalid("specify either a volume or --cluster-state");
  checkVolumeName(name);
  return name;
}
