// `npm run demo`: starts a three-node cluster on this host, runs a service with three replicas, and cleans up. It
// prints each command as a user would type it.

import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { errorText } from "../../../proto/base/errors.ts";

const BIN = fileURLToPath(new URL("../../bin", import.meta.url));
const LAB = "demo";
const PORT = 8080;

/** Runs a command, echoes it and its output, and returns the output. Throws if it fails. */
async function show(words: readonly string[]): Promise<string> {
  console.log(`\n$ ${words.join(" ")}`);
  const [program = "", ...args] = words;
  const env = { ...process.env, PATH: `${BIN}:${process.env["PATH"] ?? ""}` };
  const child = spawn(program, args, { env, stdio: ["ignore", "pipe", "inherit"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", resolve);
  });
  if (code !== 0)
    throw new Error(`"${words.join(" ")}" ${code === null ? "was killed by a signal" : `exited with status ${code}`}`);
  return output;
}

const onM1 = (...words: readonly string[]): Promise<string> =>
  show(["tsswarm", "lab", "exec", "--name", LAB, "m1", "--", ...words]);

async function demonstrate(): Promise<void> {
  await show(["tsswarm", "lab", "up", "--name", LAB, "--managers", "1", "--workers", "2"]);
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

let failure: unknown;
try {
  await demonstrate();
} catch (error) {
  failure = error;
} finally {
  await show(["tsswarm", "lab", "down", "--name", LAB]).catch((error: unknown) => (failure ??= error));
}
if (failure !== undefined) {
  console.error(`\nThe demo failed: ${errorText(failure)}`);
  process.exitCode = 1;
} else {
  console.log(
    "\nThe demo ran a service on three nodes, got a response from all three replicas, and removed the cluster.",
  );
}
