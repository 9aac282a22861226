// The monitoring flags of `swarm init` and `swarm update`. They are read and validated before anything changes.

import { X509Certificate, randomBytes } from "node:crypto";
import type { Command } from "commander";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { capitalize } from "../../../proto/base/text.ts";
import type { SetWebhookRequest } from "../../../proto/gen/alerts.ts";
import type { SetMonitoringRequest } from "../../../proto/gen/readiness.ts";
import {
  ALERT_EVENTS,
  CA_BYTES_MAX,
  SECRET_PREFIX,
  checkEndpoint,
  checkWebhook,
} from "../../../proto/model/monitoring/webhook.ts";
import { type Context, print } from "../context.ts";
import { readContent } from "../secrets/content.ts";
import { collect } from "../options.ts";
import { promptLine } from "../registry/prompt.ts";
import { linesOf } from "../../client/small-files.ts";
import type { RedisOptions } from "./redis.ts";

export interface WebhookOptions {
  readonly webhook?: readonly string[];
  readonly webhookEvents?: readonly string[];
  readonly webhookSecretFile?: string;
  readonly webhookCa?: string;
  readonly webhookRm?: readonly string[];
  readonly heartbeatUrl?: string;
  readonly clusterCheck?: boolean;
}

export interface WebhookChanges {
  readonly set: readonly SetWebhookRequest[];
  readonly remove: readonly string[];
  readonly monitoring: SetMonitoringRequest | undefined;
}

export function addWebhookFlags(command: Command): Command {
  return command
    .option("--webhook <url>", 'Post alerts to this URL ("-" reads it from STDIN)', collect)
    .option(
      "--webhook-events <list>",
      `Alerts to send to the webhook (${ALERT_EVENTS.join(", ")}) (default all); add "routers" for the list of healthy routers`,
      collect,
    )
    .option(
      "--webhook-secret-file <file>",
      "Read the webhook's signing secret from a file (default: generate one and show it once)",
    )
    .option("--webhook-ca <file>", "Trust this private CA certificate for the webhook's or heartbeat's server");
}

/** Throws InvalidArgument. */
export async function readWebhooks(context: Context, options: WebhookOptions & RedisOptions): Promise<WebhookChanges> {
  const { webhook: urls = [], webhookCa: caFile, webhookEvents, webhookSecretFile: secretFile } = options;
  const hasUnusedCa = caFile !== undefined && (options.heartbeatUrl ?? "none") === "none";
  if (urls.length === 0 && (hasUnusedCa || (webhookEvents ?? secretFile) !== undefined))
    throw invalid("--webhook-events, --webhook-secret-file and --webhook-ca need --webhook URL");
  const readers = [...urls, caFile, secretFile, options.heartbeatUrl].filter((each) => each === "-").length;
  if (readers + Number(options.redisUrlStdin === true) > 1)
    throw invalid("only one flag can read from STDIN: use a command for each");
  const events = (webhookEvents ?? []).flatMap((list) => list.split(",")).map((event) => event.trim());
  const given = secretFile === undefined ? undefined : await readText(context, secretFile, { what: "secret" });
  const caPem = caFile === undefined ? "" : await readCa(context, caFile);
  const set: SetWebhookRequest[] = [];
  for (const each of urls) {
    const url = each === "-" ? await readText(context, each, { what: "URL" }) : each;
    const secret = given ?? SECRET_PREFIX + randomBytes(32).toString("base64");
    const request = { url, events, caPem, secret, keepSecret: given === undefined };
    checkWebhook(request);
    set.push(request);
  }
  return { set, remove: options.webhookRm ?? [], monitoring: await readMonitoring(context, options, caPem) };
}

async function readMonitoring(
  context: Context,
  { clusterCheck: daily, heartbeatUrl }: WebhookOptions,
  caPem: string,
): Promise<SetMonitoringRequest | undefined> {
  if (heartbeatUrl === undefined) return daily === undefined ? undefined : { daily, heartbeatCaPem: "" };
  if (heartbeatUrl === "none") return { daily, heartbeatUrl: "", heartbeatCaPem: "" };
  const url = heartbeatUrl === "-" ? await readText(context, "-", { of: "heartbeat", what: "URL" }) : heartbeatUrl;
  checkEndpoint({ url, caPem }, "heartbeat");
  return { daily, heartbeatUrl: url, heartbeatCaPem: caPem };
}

export async function changeWebhooks(context: Context, { remove, set }: WebhookChanges): Promise<void> {
  const { signal } = context;
  for (const ref of remove) {
    const { id } = await (await context.control()).removeWebhook({ ref }, { signal });
    print(context, `Webhook ${id} removed.`);
  }
  for (const request of set) {
    const { created, webhook } = await (await context.control()).setWebhook(request, { signal });
    print(context, `Webhook ${webhook?.id ?? ""} (${webhook?.origin ?? ""}) ${created ? "added" : "updated"}.`);
    if (created && request.keepSecret) print(context, `Its signing secret is shown only now: ${request.secret}`);
  }
}

async function readText(
  context: Context,
  path: string,
  { of = "webhook", what }: { readonly of?: string; readonly what: string },
): Promise<string> {
  if (path === "-" && context.stdin.isTTY === true && what !== "CA")
    return (await promptLine(context, `${capitalize(of)} ${what}: `, { isHidden: true })).trim();
  const bytes = await readContent(context, path, { what: `${of} ${what}`, bytesMax: CA_BYTES_MAX });
  return linesOf(bytes, `the ${of} ${what}`).join("\n").trim();
}

async function readCa(context: Context, path: string): Promise<string> {
  const pem = await readText(context, path, { what: "CA" });
  try {
    new X509Certificate(pem);
    return pem;
  } catch (error) {
    throw new SwarmError("InvalidArgument", `--webhook-ca ${path} contains no certificate in PEM format`, {
      cause: error,
    });
  }
}
