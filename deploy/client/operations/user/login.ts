// Gets a short-lived context through the browser and single sign-on. It needs no connection to the cluster.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { SwarmError, causedBy, invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import { SignInCertificate } from "../../../../proto/gen/sso.ts";
import { cliLoginUrl } from "../../../../proto/model/users/cli-login.ts";
import { receiveCallback } from "../../contexts/login-callback.ts";
import { checkContext } from "../../contexts/parse.ts";
import type { Env } from "../../contexts/selection.ts";
import { contextNames, hasContext, readContext, writeContext } from "../../contexts/store.ts";
import type { OperationClient } from "../../operation.ts";
import { contextFileOf, newKeyPair } from "./credential.ts";

const WAIT_MS = 300_000;

export interface LoginRequest {
  /** The dashboard's. */
  readonly url: string;
  readonly env: Env;
  /** By default that of an earlier login at the URL, or else the URL's host. */
  readonly name?: string | undefined;
  readonly port?: number | undefined;
}

export async function loginContext(
  { clock, signal: parent }: Pick<OperationClient, "clock" | "signal">,
  { env, name: given, port = 0, url }: LoginRequest,
  onProgress: (event: { readonly kind: "link"; readonly url: string }) => void,
): Promise<{ readonly name: string; readonly certificate: SignInCertificate }> {
  const { hostname, origin: loginUrl } = parseUrl(url);
  const isOwn = (name: string): boolean => loginUrlOf(env, name) === loginUrl;
  const name = given ?? (await contextNames(env)).find(isOwn) ?? hostname.match(/[\w.]+/g)?.join("-") ?? "";
  const checkName = (): void => {
    if (hasContext(env, name) && !isOwn(name))
      throw new SwarmError(
        "AlreadyExists",
        `context "${name}" already exists and is not from a login at ${loginUrl}: remove it, or choose another --name`,
      );
  };
  checkName();
  const { privateKey, publicKey } = newKeyPair();
  const handle = async (query: URLSearchParams): Promise<SignInCertificate> => {
    const issued = certificateOf(query);
    const fields = { ...contextFileOf(issued, privateKey), description: issued.name, loginUrl };
    checkName();
    await writeContext(env, name, checkContext(fields, "the dashboard's response"));
    return issued;
  };
  const certificate = await withDeadline(
    { clock, ms: WAIT_MS, what: "logging in with the browser", parent },
    (signal) =>
      receiveCallback(
        {
          port,
          handle,
          onListening: (at) => onProgress({ kind: "link", url: cliLoginUrl(loginUrl, { ...at, publicKey }) }),
        },
        signal,
      ),
  );
  return { name, certificate };
}

/** The dashboard's certificate is all that authenticates the cluster, so HTTP is not accepted. */
function parseUrl(text: string): URL {
  const url = URL.parse(text.includes("://") ? text : `https://${text}`);
  if (url?.protocol === "https:" && url.username === "" && /^[\w.:[\]-]+$/.test(url.host)) return url;
  throw invalid("invalid URL: use the dashboard's HTTPS address, such as https://swarm.example.com");
}

function loginUrlOf(env: Env, name: string): string | undefined {
  try {
    return readContext(env, name).loginUrl;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    // A damaged context is left alone, like an unrelated one.
    return undefined;
  }
}

function certificateOf(query: URLSearchParams): SignInCertificate {
  const encoded = query.get("certificate");
  if (encoded === null) throw new SwarmError("PermissionDenied", "the login was cancelled or denied in the browser");
  try {
    return SignInCertificate.decode(Buffer.from(encoded, "base64url"));
  } catch (error) {
    throw causedBy(error, "InvalidArgument", "invalid response from the dashboard");
  }
}
