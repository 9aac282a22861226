// Delays a link with VDE's wirefilter, which copies frames between two tap devices. Unlike netem, it needs no kernel
// module. Its processes run in the link's namespace, where `lab down` finds them.

import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../proto/base/clock.ts";
import { SwarmError, preconditionError } from "../../proto/base/errors.ts";
import { ip, run } from "./run.ts";

const PROGRAMS = ["wirefilter", "dpipe", "vde_plug"];
const FAR_TAP = "far";
const POLL_MS = 20;
const POLLS_MAX = 500;

/** Creates `device`, whose frames leave and arrive through the existing interface `from`, `delayMs` later. */
export async function delayLink(
  namespace: string,
  { from, device, delayMs }: { readonly from: string; readonly device: string; readonly delayMs: number },
  signal: AbortSignal,
): Promise<void> {
  const dirs = (process.env["PATH"] ?? "").split(":");
  const missing = PROGRAMS.find((name) => !dirs.some((dir) => existsSync(join(dir, name))));
  if (missing !== undefined)
    throw preconditionError(
      `command ${missing} not found; --delay needs the Debian packages vde-wirefilter and vdeplug`,
    );
  const taps = [device, FAR_TAP];
  await ip(
    namespace,
    [
      ...taps.flatMap((tap) => [`tuntap add ${tap} mode tap`, `link set ${tap} up`]),
      "link add delay type bridge",
      ...[from, FAR_TAP].map((port) => `link set ${port} master delay up`),
      "link set delay up",
    ],
    signal,
  );
  const pipe = `dpipe vde_plug tap://${device} = wirefilter -d ${delayMs} = vde_plug tap://${FAR_TAP}`.split(" ");
  // dpipe creates a process group, which a session leader cannot do.
  const args = ["netns", "exec", namespace, "sh", "-c", '"$@" &', "sh", ...pipe];
  spawn("ip", args, { detached: true, stdio: "ignore", cwd: "/" }).unref();
  for (let poll = 0; poll < POLLS_MAX; poll++) {
    // A tap has a carrier once a process has opened it.
    const links = await Promise.all(taps.map((tap) => run("ip", ["-n", namespace, "link", "show", tap], { signal })));
    if (links.every((link) => link.includes("LOWER_UP"))) return;
    await systemClock.sleep(POLL_MS, signal);
  }
  throw new SwarmError("Internal", `wirefilter did not start; try 'ip netns exec ${namespace} ${pipe.join(" ")}'`);
}
