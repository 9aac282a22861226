// Runs Debian's python3-docker against a daemon of a lab, and counts the calls whose output it lost.

import assert from "node:assert/strict";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import type { TestLab } from "./test-lab.ts";

const SCRIPT = `
import sys, docker
from docker.utils.socket import frames_iter
host, kind, count, agent = sys.argv[1:]
client = docker.DockerClient(base_url=host, version="1.41", **({"user_agent": agent} if agent else {}))
box = client.containers.run("tsswarm/demo:1", ["-c", "echo hello; exec sleep 3600"], entrypoint="sh", detach=True)
next(box.logs(stream=True))
def call(index):
    if kind == "exec":
        return box.exec_run("echo hello", tty=index % 4 == 3).output.replace(b"\\r", b"")
    return b"".join(data for _, data in frames_iter(box.attach_socket(params={"stdout": 1, "logs": 1}), False))
print(sum(call(index) != b"hello\\n" for index in range(int(count))))
box.remove(force=True)
`;

export interface SdkCalls {
  readonly kind: "exec" | "attach";
  readonly count: number;
  /** Defaults to the SDK's own. */
  readonly userAgent?: string | undefined;
}

export function dockerHost(lab: TestLab, node: string): string {
  return `unix://${labNodePaths(lab.lab.name, node).runDir}/docker.sock`;
}

export async function lostOutputs(lab: TestLab, { count, kind, userAgent = "" }: SdkCalls): Promise<number> {
  const words = ["/usr/bin/python3", "-c", SCRIPT, dockerHost(lab, "m1"), kind, String(count), userAgent];
  const { code, stderr, stdout } = await lab.on("m1", words, { timeoutMs: 600_000 });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^\d+\n$/);
  return Number(stdout);
}
