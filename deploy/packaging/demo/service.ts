// The default demo: runs a service with three replicas, calls it and updates it.

import { onManager } from "./commands.ts";

const PORT = 8080;

export async function demonstrateService(signal: AbortSignal): Promise<void> {
  const onM1 = onManager(signal);
  await onM1("tsswarm", "node", "ls");
  await onM1("tsswarm", "network", "create", "app");
  const flags = ["--name", "web", "--replicas", "3", "--network", "app", "--publish", `${PORT}:80`];
  await onM1("tsswarm", "service", "create", ...flags, "tsswarm/demo:1");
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
