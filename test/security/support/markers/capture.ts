// Captures the packets between m1 and w1 on the lab's switch.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { after } from "node:test";
import { switchNamespace } from "../../../../deploy/lab/lab.ts";
import type { TestLab } from "../../../cluster/support/test-lab.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";

/** Returns a function that ends the capture and returns it. */
export async function startCapture(lab: TestLab): Promise<() => Promise<Buffer>> {
  const filter = `host ${lab.address("m1")} and host ${lab.address("w1")}`;
  const words = ["tcpdump", "-i", "w1", "-n", "-U", "--immediate-mode", "-B", "262144", "-w", "-", filter];
  const tcpdump = spawn("nsenter", [`--net=/run/netns/${switchNamespace(lab.lab.name)}`, "--", ...words]);
  const closed = once(tcpdump, "close");
  after(() => tcpdump.kill());
  const packets: Buffer[] = [];
  let messages = "";
  tcpdump.stdout.on("data", (bytes: Buffer) => packets.push(bytes));
  tcpdump.stderr.setEncoding("utf8").on("data", (text: string) => (messages += text));
  await eventually(
    () => messages.includes("listening on") || undefined,
    () => `tcpdump starts: ${messages}`,
  );
  return async () => {
    // The capture is complete once it has a later packet.
    await eventually(async () => {
      await lab.on("m1", ["bash", "-c", `echo end-of-capture > /dev/udp/${lab.address("w1")}/9`]);
      return Buffer.concat(packets).includes("end-of-capture") || undefined;
    });
    tcpdump.kill();
    await closed;
    assert.match(messages, /^0 packets dropped by kernel$/m);
    return Buffer.concat(packets);
  };
}
