// The page's sign-in link and session. The session is stored per origin and not in a cookie, which browsers would also
// send to other ports of the same host.

import { SIGN_IN_FRAGMENT } from "../../api/protocol.ts";
import { readStored, writeStored } from "../storage.ts";

const SESSION_KEY = "tsswarm.session";
/** The server rejects longer tokens as invalid messages, and not with a reason. */
const MAX_TOKEN_LENGTH = 128;

export class Credentials {
  link: string | undefined;
  session: string | undefined;

  /** Removes the link from the address bar. `onChange` is called when another tab signs in or out. */
  load(onChange: (session: string | undefined) => void): void {
    this.session = readStored(SESSION_KEY);
    if (location.hash.startsWith(SIGN_IN_FRAGMENT)) {
      this.link = location.hash.slice(SIGN_IN_FRAGMENT.length).slice(0, MAX_TOKEN_LENGTH);
      history.replaceState(null, "", location.origin + location.pathname + location.search);
      // Otherwise the router would restore the link with its next change.
      dispatchEvent(new PopStateEvent("popstate"));
    }
    // A link that is pasted into an open tab may be for another user or version, so the page starts over.
    addEventListener("hashchange", () => location.hash.startsWith(SIGN_IN_FRAGMENT) && location.reload());
    addEventListener("storage", ({ key, newValue }) => {
      if (key === SESSION_KEY && newValue !== this.session) onChange(newValue ?? undefined);
    });
  }

  store(session: string): void {
    // Another tab may have stored a newer session while this one resumed its own.
    if (session !== this.session) writeStored(SESSION_KEY, session);
    this.link = undefined;
    this.session = session;
  }

  forget(): void {
    if (readStored(SESSION_KEY) === this.session) writeStored(SESSION_KEY, undefined);
    this.link = this.session = undefined;
  }
}

/** Returns a challenge for the server and its correct answer, as api/protocol.ts describes. */
export async function createChallenge(token: string): Promise<Record<"sessionId" | "nonce" | "proof", string>> {
  const nonce = crypto.randomUUID();
  return { sessionId: await sha256(token), nonce, proof: await sha256((await sha256(`proof:${token}`)) + nonce) };
}

async function sha256(text: string): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text)));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
