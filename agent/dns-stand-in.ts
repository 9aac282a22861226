// The entry point of the process that answers DNS queries while the daemon is down. See network/dns/handover.ts for how
// it is started. Its arguments are RUN_DIR STATE_DIR GENERATION TURN.

import { NetworkWorker } from "../native/index.ts";
import { systemClock as clock } from "../proto/base/clock.ts";
import { openLogOutput } from "../proto/base/log-output.ts";
import { createLogger } from "../proto/base/log.ts";
import { systemRandom as random } from "../proto/base/random.ts";
import { hostDnsServers as hostServers } from "./container/host-files.ts";
import { runStandIn } from "./network/dns/stand-in.ts";

const [runDir = "", stateDir = "", generation, turn] = process.argv.slice(2);
const logger = createLogger({
  component: "dns-stand-in",
  level: "warn",
  now: () => clock.now(),
  write: openLogOutput(),
});
const stopping = new AbortController();
process.on("SIGTERM", () => stopping.abort());
await runStandIn(
  {
    runDir,
    stateDir,
    generation: Number(generation),
    turn: Number(turn),
    worker: new NetworkWorker(),
    clock,
    random,
    logger,
    hostServers,
  },
  stopping.signal,
);
process.exit();
