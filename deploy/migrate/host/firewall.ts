// Finds the iptables rules that treat tsswarm's containers differently from Docker's. It runs Docker's own iptables,
// because the daemon cannot read the rules of iptables-legacy.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { InspectDockerFirewallResponse } from "../../../proto/gen/migrate.ts";

const TIMEOUT_MS = 10_000;
const RULES_MAX = 20;
const DOCKER_ONLY = / -[io] (docker|br-)| -d /;

export async function inspectFirewall(signal: AbortSignal): Promise<InspectDockerFirewallResponse> {
  const iptables = (...args: string[]): Promise<string> =>
    promisify(execFile)("iptables", args, { signal, timeout: TIMEOUT_MS }).then(
      ({ stdout }) => stdout,
      // Without the program or the chain, Docker has no such rules.
      () => "",
    );
  const version = await iptables("--version");
  return readFirewall({ version, rules: (await iptables("-S", "FORWARD")) + (await iptables("-S", "DOCKER-USER")) });
}

export function readFirewall({ rules, version }: Record<"rules" | "version", string>): InspectDockerFirewallResponse {
  const lines = rules.split("\n");
  const isLegacy = !version.includes("nf_tables");
  return {
    dropsForwarded: isLegacy && lines.includes("-P FORWARD DROP") && !/ -[io] ts/.test(rules),
    dockerOnlyRules: lines
      .filter((line) => line.startsWith("-A DOCKER-USER ") && DOCKER_ONLY.test(line))
      .slice(0, RULES_MAX),
  };
}
