// Formats secrets and configs for `ls` and `inspect --pretty`.

import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import type { FileDetails, VersionUse } from "../../../proto/gen/files.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import { normalizeFile } from "../../../proto/model/objects.ts";
import { isoTime } from "../../docker/json/value.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import type { Columns, Row } from "../format/list.ts";
import { pretty } from "../../client/describe/pretty.ts";

export function columnsOf(noun: FileKindName): Columns {
  const driver: Columns = noun === "secret" ? [["DRIVER", "Driver"]] : [];
  return [["ID", "ID"], ["NAME", "Name"], ...driver, ["CREATED", "CreatedAt"], ["UPDATED", "UpdatedAt"]];
}

export function fileRow(noun: FileKindName, { file }: FileDetails, nowMs: number): Row {
  const { id, meta, spec } = normalizeFile(file);
  return {
    CreatedAt: `${humanDuration(nowMs - meta.createdAtMs)} ago`,
    ...(noun === "secret" ? { Driver: "" } : {}),
    ID: id,
    Labels: labelTexts(spec.labels).join(","),
    Name: spec.name,
    UpdatedAt: `${humanDuration(nowMs - meta.updatedAtMs)} ago`,
  };
}

export function prettyFile({ data, file, isEmpty, versions }: FileDetails): string {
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
