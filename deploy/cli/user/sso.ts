// `tsswarm sso`: sets, shows and removes the cluster's OpenID Connect provider.

import type { Command } from "commander";
import { invalid, notFound } from "../../../proto/base/errors.ts";
import { printDuration } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { SsoStatus } from "../../../proto/gen/sso.ts";
import { SSO_DEFAULTS } from "../../../proto/model/users/sso.ts";
import { readBounded } from "../../client/small-files.ts";
import type { Json } from "../../docker/json/value.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, collect } from "../options.ts";
import { readContent } from "../secrets/content.ts";
import { decodeLeniently, decodeText } from "../../../proto/base/text-file.ts";
import { parsePeriod } from "./credential.ts";

interface SetOptions {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecretFile?: string;
  readonly scope?: readonly string[];
  readonly groupsClaim?: string;
  readonly lifetime?: number;
  readonly caFile?: string;
  readonly trustEmail?: true;
}

export function addSso(command: Command, context: Context): void {
  const { signal } = context;
  command
    .command("set")
    .description("Set the OpenID Connect provider, replacing all settings; a change ends all sign-ins")
    .requiredOption("--issuer <url>", "The provider's issuer URL")
    .requiredOption("--client-id <string>", "The cluster's client ID at the provider")
    .option("--client-secret-file <file>", 'Read the client secret from a file, or "-" for STDIN')
    .option("--scope <list>", `Scopes to request besides openid (default ${SSO_DEFAULTS.scopes.join(",")})`, collect)
    .option("--groups-claim <string>", `The claim that lists groups (default "${SSO_DEFAULTS.groupsClaim}")`)
    .option(
      "--lifetime <duration>",
      `How long a sign-in lasts unless the provider confirms it (default ${printDuration(SSO_DEFAULTS.lifetimeMs)})`,
      parsePeriod,
    )
    .option("--ca-file <file>", "Trust these CA certificates for the provider")
    .option("--trust-email", "Accept addresses that have no email_verified claim")
    .action((options: SetOptions) => set(context, options));

  command
    .command("inspect")
    .description("Display the provider's settings, without the client secret")
    .option("-f, --format <string>", FORMAT_HELP)
    .action(async ({ format }: { readonly format?: string }) => {
      const json = statusJson(await (await context.control()).getSso({}, { signal }));
      await inspectObjects(context, { refs: ["sso"], format, get: () => Promise.resolve(json), json: () => json });
    });

  command
    .command("rm")
    .alias("remove")
    .description("Turn single sign-on off and end all sign-ins")
    .action(async () => {
      await (await context.control()).setSso({ spec: undefined, clientSecret: "" }, { signal });
      print(context, "Single sign-on is off.");
    });
}

async function set(context: Context, options: SetOptions): Promise<void> {
  const {
    caFile,
    clientId,
    clientSecretFile,
    groupsClaim = "",
    issuer,
    lifetime = 0,
    scope = [],
    trustEmail = false,
  } = options;
  const spec = {
    issuer,
    clientId,
    groupsClaim,
    trustEmail,
    scopes: scope.flatMap((list) => list.split(/[ ,]+/)),
    lifetimeMs: lifetime,
    caPem: caFile === undefined ? "" : decodeLeniently(readBounded(caFile)),
  };
  const clientSecret = clientSecretFile === undefined ? "" : await readSecret(context, clientSecretFile);
  await (await context.control()).setSso({ spec, clientSecret }, { signal: context.signal });
  print(context, spec.issuer);
  if (clientSecret === "")
    warn(
      context,
      asWarning(
        "sso-incomplete",
        "WARNING: no client secret is stored. Unless the client is public, add --client-secret-file.",
      ),
    );
  inform(
    context,
    "At the provider, allow the redirect URI https://DASHBOARD/sso/callback, with your dashboard's address.",
  );
  inform(context, "To give access, run `tsswarm user create --role ROLE --sso group=GROUP NAME`.");
}

async function readSecret(context: Context, path: string): Promise<string> {
  const secret = decodeText(await readContent(context, path, { what: "client secret", bytesMax: 8_192 }), path).trim();
  if (secret === "") throw invalid(`--client-secret-file ${path} is empty: write the client secret into it`);
  return secret;
}

function statusJson({ hasClientSecret, spec }: SsoStatus): Json {
  if (spec === undefined) throw notFound("single sign-on is off: turn it on with `tsswarm sso set`");
  return {
    Issuer: spec.issuer,
    ClientID: spec.clientId,
    HasClientSecret: hasClientSecret,
    Scopes: spec.scopes,
    GroupsClaim: spec.groupsClaim,
    Lifetime: printDuration(spec.lifetimeMs),
    CACertificates: spec.caPem,
    TrustEmail: spec.trustEmail,
  };
}
