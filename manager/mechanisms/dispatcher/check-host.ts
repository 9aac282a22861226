// Limits a node's report about its host, which is stored and shown to users.

import { invalid } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { HostReport } from "../../../proto/gen/maintenance.ts";

const NAME = /^[\w.+~:-]{0,100}$/;
const ERROR_LENGTH_MAX = 1_000;

export function checkHostReport(report: HostReport = HostReport.create()): HostReport {
  const { bootId, error, installed, maintenanceId } = report;
  const names = [bootId, maintenanceId, installed?.architecture, installed?.format, installed?.version];
  if (!names.every((name) => NAME.test(name ?? "")))
    throw invalid("invalid host report: an ID or a package's version is too long or has invalid characters");
  return HostReport.create({ ...report, error: sanitizeLine(error.slice(0, ERROR_LENGTH_MAX)) });
}
