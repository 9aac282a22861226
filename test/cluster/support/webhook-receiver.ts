// A webhook receiver on the lab's switch. It rejects the first delivery of a crash loop alert.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { type Lab, switchNamespace } from "../../../deploy/lab/lab.ts";
import { eventually } from "./timeouts.ts";

const RECEIVER = `
const seen = new Set();
require("node:http").createServer(async (request, response) => {
  const { headers } = request;
  const body = await require("node:stream/consumers").text(request);
  const status = body.includes("crash-loop") && !seen.has(headers["webhook-id"]) ? 503 : 200;
  seen.add(headers["webhook-id"]);
  response.writeHead(status).end();
  if (status === 200) console.log(JSON.stringify({ headers, body }));
}).listen(8080, "10.77.0.1", () => console.log("listening"));
process.stdin.resume().on("end", () => process.exit());
`;

export interface WebhookPost {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface WebhookReceiver {
  readonly url: string;
  readonly posts: readonly WebhookPost[];
  /** Waits for an accepted post whose body matches. */
  untilPosted(text: RegExp): Promise<WebhookPost>;
}

/** It runs until the test file ends. */
export async function startWebhookReceiver(lab: Lab): Promise<WebhookReceiver> {
  const receiver = spawn("nsenter", [
    `--net=/run/netns/${switchNamespace(lab.name)}`,
    process.execPath,
    "-e",
    RECEIVER,
  ]);
  after(() => receiver.kill());
  const posts: WebhookPost[] = [];
  const lines = createInterface(receiver.stdout);
  await once(lines, "line");
  lines.on("line", (line) => posts.push(JSON.parse(line) as WebhookPost));
  return {
    url: "http://10.77.0.1:8080",
    posts,
    untilPosted: (text) =>
      eventually(
        () => posts.find((post) => text.test(post.body)),
        () => `${String(text)} in ${JSON.stringify(posts)}`,
      ),
  };
}
