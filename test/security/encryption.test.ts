// Encrypted networks in a lab of two nodes, with tcpdump on the switch between them.

import assert from "node:assert/strict";
import { labNodePaths, switchNamespace } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import type { Host } from "./support/encryption-hosts.ts";
import { encryptionScenario } from "./support/encryption-scenario.ts";

const lab = await openTestLab({ name: "crypt", workers: 1 });
const inKernel = await runProgram(["unshare", "-n", "ip", "link", "add", "probe", "type", "wireguard"]);

function host(node: string): Host {
  return {
    hostname: node,
    address: lab.address(node),
    runDir: labNodePaths(lab.lab.name, node).runDir,
    scratch: lab.scratch,
    sh: async (script) => {
      const ran = await lab.on(node, ["bash", "-c", `PATH=${BIN_DIR}:$PATH; ${script}`]);
      assert.equal(ran.code, 0, `${script}: ${ran.stdout}${ran.stderr}`);
      return ran.stdout;
    },
    killDaemon: () => lab.kill(node),
    startDaemon: () => lab.start(node),
  };
}

encryptionScenario({
  manager: host("m1"),
  worker: host("w1"),
  implementation: inKernel.code === 0 ? "kernel" : "wireguard-go",
  onLink: (words) => ["nsenter", `--net=/run/netns/${switchNamespace(lab.lab.name)}`, ...words],
});
