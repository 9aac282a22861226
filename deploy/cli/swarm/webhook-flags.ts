// The --webhook flags of `swarm init` and `swarm update`. They are read and validated before anything changes.

import { X509Certificate, randomBytes } from "node:crypto";
import type { Command } from "commander";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { asUtf8 } from "../../../proto/base/text-file.ts";
import type { SetWebhookRequest } from "../../../proto/gen/alerts.ts";
import { ALERT_EVENTS, CA_BYTES_MAX, SECRET_PREFIX, checkWebhook } from "../../../proto/model/monitoring/webhook.ts";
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
}

export interface WebhookChanges {
  readonly set: readonly SetWebhookRequest[];
  readonly remove: readonly string[];
}

export function addWebhookFlags(command: Command): Command {
  return command
    .option("--webhook <url>", 'Post alerts to this URL ("-" reads it from STDIN)', collect)
    .option(
      "--webhook-events <list>",
      `Alerts to send to the webhook (${ALERT_EVENTS.join(", ")}) (default all)`,
      collect,
    )
    .option(
      "--webhook-secret-file <file>",
      "Read the webhook's signing secret from a file (default: generate one and show it once)",
    )
    .option("--webhook-ca <file>", "Trust this private CA certificate for the webhook's server");
}

/** Throws InvalidArgument. */
export async function readWebhooks(context: Context, options: WebhookOptions & RedisOptions): Promise<WebhookChanges> {
  const { webhook: urls = [], webhookCa: caFile, webhookEvents, webhookSecretFile: secretFile } = options;
  if (urls.length === 0 && (caFile ?? webhookEvents ?? secretFile) !== undefined)
    throw invalid("--webhook-events, --webhook-secret-file and --webhook-ca need --webhook URL");
  const readers = [...urls, caFile, secretFile].filter((each) => each === "-").length;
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
  return { set, remove: options.webhookRm ?? [] };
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

async function readText(context: Context, path: string, { what }: { readonly what: string }): Promise<string> {
  if (path === "-" && context.stdin.isTTY === true && what !== "CA")
    return (await promptLine(context, `Webhook ${what}: `, { isHidden: true })).trim();
  const bytes = await readContent(context, path, { what: `webhook ${what}`, bytesMax: CA_BYTES_MAX });
  return linesOf(asUtf8(bytes), `the webhook ${what}`).join("\n").trim();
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
