// The entry point of the process that renews and grants short leases. See volume/lease/keeper/process.ts for how it is
// started. Its arguments are DIR MARKS_DIR.

import { systemClock } from "../proto/base/clock.ts";
import { runKeeper } from "./volume/lease/keeper/run.ts";

const [dir = "", marksDir = ""] = process.argv.slice(2);
// The supervisor asks with this signal, which would otherwise start Node's debugger.
process.on("SIGUSR1", () => process.exit());
await runKeeper({ dir, marksDir }, systemClock);
process.exit();
