// `npm run demo`: starts a cluster on this host, shows a service or the dashboard on it, and cleans up, also after
// Ctrl-C.

import { errorText } from "../../../proto/base/errors.ts";
import { LAB, show } from "./commands.ts";
import { demonstrateDashboard } from "./dashboard.ts";
import { demonstrateService } from "./service.ts";

const flags = process.argv.slice(2);
const unknown = flags.find((flag) => flag !== "--dashboard");
if (unknown !== undefined) {
  console.error(`unknown argument "${unknown}": the demo takes only --dashboard`);
  process.exit(1);
}
const isDashboard = flags.length > 0;

const interrupt = new AbortController();
for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => interrupt.abort(new Error("interrupted")));
// The lab must be removed even if the terminal is gone.
process.stdout.on("error", (error) => interrupt.abort(error));

try {
  // If this fails, it has cleaned up, or the lab belongs to another demo.
  await show(["tsswarm", "lab", "up", "--name", LAB, "--managers", isDashboard ? "3" : "1", "--workers", "2"]);
  try {
    await (isDashboard ? demonstrateDashboard : demonstrateService)(interrupt.signal);
  } finally {
    await show(["tsswarm", "lab", "down", "--name", LAB]);
  }
  if (!isDashboard)
    console.log(
      "\nThe demo ran a service on three nodes, got a response from all three replicas, and removed the cluster.",
    );
} catch (error) {
  console.error(interrupt.signal.aborted ? "\nThe demo was interrupted." : `\nThe demo failed: ${errorText(error)}`);
  process.exitCode = interrupt.signal.aborted ? 130 : 1;
}
