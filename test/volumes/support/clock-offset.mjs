// Preloaded into a daemon, so that a test need not wait for a schedule. Its wall clock is ahead by the milliseconds in
// the file `clock-offset` in its state directory.

import { existsSync, readFileSync } from "node:fs";

const { now } = Date;
const path = `${process.argv[process.argv.indexOf("--state-dir") + 1]}/clock-offset`;
Date.now = () => now() + (existsSync(path) ? Number(readFileSync(path, "utf8")) : 0);
