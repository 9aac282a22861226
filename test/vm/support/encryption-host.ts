// A virtual machine as a host of the encryption scenario.

import type { Host } from "../../security/support/encryption-hosts.ts";
import type { Machine } from "./machine.ts";

/** These run on the host, which is much faster. */
const CLUSTER_COMMAND = /^tsswarm (network|node|service|swarm) /;
const NO_RESTART = "/run/systemd/system/tsswarmd.service.d/no-restart.conf";

export function encryptionHost(machine: Machine): Host {
  return {
    hostname: machine.name,
    address: machine.address,
    runDir: "/run/tsswarm",
    scratch: "/root",
    sh: (script) => (CLUSTER_COMMAND.test(script) ? machine.tsswarmScript(script) : machine.must(script)),
    killDaemon: async () => {
      await machine.must(`mkdir -p $(dirname ${NO_RESTART}) && printf '[Service]\\nRestart=no\\n' > ${NO_RESTART} &&
        systemctl daemon-reload && systemctl kill --kill-whom main --signal KILL tsswarmd`);
      await machine.until("systemctl is-failed tsswarmd", () => true);
    },
    startDaemon: async () => {
      await machine.must(`rm ${NO_RESTART} && systemctl daemon-reload && systemctl start tsswarmd`);
    },
  };
}
