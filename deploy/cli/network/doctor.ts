// `tsswarm network doctor`: checks the data path between all nodes in both directions, and looks for other network
// problems. Exits with 1 if it finds any.

import { invalid } from "../../../proto/base/errors.ts";
import { type Context, print } from "../context.ts";
import { doctorJson, doctorText } from "./doctor-view.ts";
import { NETWORK_DOCTOR_MS, problemsOf } from "../../client/describe/network-doctor.ts";

export interface DoctorFlags {
  readonly format: string;
  readonly verbose?: boolean;
}

export async function diagnoseNetworks(context: Context, { format, verbose }: DoctorFlags): Promise<void> {
  if (format !== "table" && format !== "json") throw invalid(`invalid --format "${format}": it must be table or json`);
  const control = await context.control();
  const found = await control.networkDoctor({}, { signal: context.signal, timeoutMs: NETWORK_DOCTOR_MS });
  print(
    context,
    format === "json" ? JSON.stringify(doctorJson(found), null, 4) : doctorText(found, { verbose: verbose === true }),
  );
  if (problemsOf(found).length > 0) context.exit(1);
}
