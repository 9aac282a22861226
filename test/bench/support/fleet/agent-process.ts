// A process that runs some of the fleet's agents. It answers each command of its parent with their statuses.

import { on } from "node:events";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { FleetAgent, type JoinSettings } from "./fleet-agent.ts";

export type AgentCommand =
  | { readonly kind: "start"; readonly addrs: readonly string[]; readonly settings: JoinSettings }
  | { readonly kind: "stop"; readonly addrs: readonly string[] }
  | { readonly kind: "status" };

const agents = new Map<string, FleetAgent>();
const joins = new Semaphore(15);

function start(addr: string, settings: JoinSettings): Promise<void> {
  const agent = new FleetAgent(addr);
  agents.set(addr, agent);
  return agent.start(settings);
}

process.on("disconnect", () => process.exit());
// eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment -- only its type is an interface
for await (const [command] of on(process, "message") as AsyncIterable<[AgentCommand]>) {
  if (command.kind === "start")
    await Promise.all(
      command.addrs.map((addr) => joins.run(() => start(addr, command.settings), new AbortController().signal)),
    );
  else if (command.kind === "stop")
    for (const addr of command.addrs) {
      agents.get(addr)?.stop();
      agents.delete(addr);
    }
  process.send?.([...agents.values()].map((agent) => agent.status()));
}
