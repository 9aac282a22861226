// `npm run demo`: starts a cluster on this host, shows a service or the dashboard on it, and cleans up, also after
// Ctrl-C.

import { join, relative } from "node:path";
import { errorText } from "../../../proto/base/errors.ts";
import { LAB, onManager, show } from "./commands.ts";

const SAMPLE = relative(".", join(import.meta.dirname, "sample"));
const PORT = 8080;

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

/**
 * `npm run demo -- --dashboard`: fills the lab with sample services, some of them broken, and serves the dashboard.
 * Resolves after `signal` has stopped the dashboard.
 */
async function demonstrateDashboard(signal: AbortSignal): Promise<void> {
  const onM1 = onManager(signal);
  await onM1("tsswarm", "stack", "deploy", "--quiet", "-c", join(SAMPLE, "shop.yml"), "shop");
  await onM1("tsswarm", "stack", "deploy", "--quiet", "-c", join(SAMPLE, "ops.yml"), "ops");
  await onM1("tsswarm", "service", "update", "--detach", "--image", "tsswarm/demo:2", "--canary", "1", "shop_web");
  const create = (name: string, ...words: readonly string[]): Promise<string> =>
    onM1("tsswarm", "service", "create", "--detach", "--name", name, ...words);
  await create("billing", "tsswarm/demo:1", "cat", "/etc/billing.conf");
  await create("trainer", "--reserve-memory", "4T", "tsswarm/demo:1");
  console.log("\nThree things need attention: a canary, a crash loop and a task that fits on no node.");
  console.log(`To see a node fail, run in another terminal: deploy/bin/tsswarm lab power-off --name ${LAB} w1`);
  await show(["tsswarm", "dashboard", "--lab", LAB], signal);
}

/** The default demo: runs a service with three replicas, calls it and updates it. */
async function demonstrateService(signal: AbortSignal): Promise<void> {
  const onM1 = onManager(signal);
  await onM1("tsswarm", "node", "ls");
  await onM1("tsswarm", "network", "create", "app");
  const options = ["--name", "web", "--replicas", "3", "--network", "app", "--publish", `${PORT}:80`];
  await onM1("tsswarm", "service", "create", ...options, "tsswarm/demo:1");
  const services = await onM1("tsswarm", "service", "ls");
  if (!services.includes("3/3")) throw new Error("the service does not show 3/3 replicas");
  await onM1("tsswarm", "service", "ps", "web");
  const answers = new Set<string>();
  // Every node accepts connections on the published port and routes them to each task in turn.
  for (let call = 0; call < 3; call += 1) {
    const answer = await onM1("curl", "--silent", "--max-time", "10", `http://10.77.0.12:${PORT}/`);
    answers.add(/task:? *(\S+)/i.exec(answer)?.[1] ?? answer);
  }
  if (answers.size !== 3)
    throw new Error(`expected responses from 3 replicas, got ${answers.size}: ${[...answers].join(", ")}`);
  await onM1("tsswarm", "exec", "web.1", "wget", "-qO-", "http://web/");
  await onM1("tsswarm", "service", "update", "--detach", "--image", "tsswarm/demo:2", "web");
  await onM1("tsswarm", "service", "rm", "web");
}
