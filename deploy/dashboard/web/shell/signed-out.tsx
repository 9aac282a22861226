// The pages without a session: signing in, and approving `tsswarm context login`.

import "./signed-out.css";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { capitalize } from "../../../../proto/base/text.ts";
import { humanDuration } from "../../../../proto/base/units.ts";
import type { SsoAnswers } from "../../api/sso.ts";
import { connection } from "../connection/connection.ts";
import { cliLogin, finishSso, isCallback, requestSso, startSso } from "../connection/sso.ts";
import { Loading } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";

const IS_TEAM = location.protocol === "https:";
const OFF: SsoAnswers["describe"] = { provider: "", lifetimeMs: 0, cancelUrl: "" };

export function SignedOut({ reason }: { readonly reason: string }): VNode {
  const [sso, setSso] = useState(IS_TEAM ? undefined : OFF);
  const [error, setError] = useState("");
  const [isBusy, setBusy] = useState(false);
  const fail = (cause: unknown): void => setError((cause as Error).message);
  useEffect(() => {
    const describe = (): Promise<void> =>
      requestSso("describe").then(setSso, (cause: unknown) => {
        fail(cause);
        setSso(OFF);
      });
    if (isCallback)
      finishSso().catch((cause: unknown) => {
        fail(cause);
        return describe();
      });
    else if (IS_TEAM) void describe();
  }, []);
  const start = (): void => {
    setError("");
    setBusy(true);
    void startSso()
      .catch(fail)
      .finally(() => setBusy(false));
  };
  const button = (label: string): VNode => (
    <button type="button" class="primary" disabled={isBusy} onClick={start}>
      {label}
    </button>
  );
  const isCli = cliLogin !== "";
  return (
    <Frame title={isCli ? "Sign in to the CLI" : "Sign in to the dashboard"} reason={error === "" ? reason : ""}>
      {error !== "" && (
        <Notice tone="error" title="You are not signed in">
          {capitalize(error)}
        </Notice>
      )}
      {sso === undefined ? (
        <Loading />
      ) : isCli ? (
        sso.cancelUrl !== "" && <Approval sso={sso} button={button("Approve")} />
      ) : sso.provider === "" ? (
        <LinkHelp />
      ) : (
        <>
          {button(`Sign in with ${sso.provider}`)}
          <details>
            <summary>Sign in with a link</summary>
            <LinkHelp />
          </details>
        </>
      )}
    </Frame>
  );
}

/** The server had no room, and the link or session is still valid. */
export function Busy({ reason }: { readonly reason: string }): VNode {
  return (
    <Frame title="The dashboard is busy" reason={reason}>
      <button type="button" class="primary" onClick={() => connection.reconnect()}>
        Try again
      </button>
    </Frame>
  );
}

function Approval({ button, sso }: { readonly button: VNode; readonly sso: SsoAnswers["describe"] }): VNode {
  return (
    <>
      {sso.provider === "" ? (
        <p>Single sign-on is off in this cluster. Ask an admin for a context.</p>
      ) : (
        <>
          <p>
            A program on this computer requests access to the cluster for {humanDuration(sso.lifetimeMs).toLowerCase()},
            with the permissions of your {sso.provider} account.
          </p>
          <p class="muted">
            Approve only if you just ran <code>tsswarm context login</code>.
          </p>
          {button}
        </>
      )}
      <button type="button" onClick={() => location.replace(sso.cancelUrl)}>
        Cancel
      </button>
    </>
  );
}

function LinkHelp(): VNode {
  return (
    <>
      <p>Run this command in a terminal, and open the link that it prints:</p>
      <pre>{IS_TEAM ? "tsswarm dashboard --link" : "tsswarm dashboard"}</pre>
      <p class="muted">
        A link works once, for a few minutes. It signs you in as the user of the CLI's current context, with the same
        permissions.
      </p>
    </>
  );
}

function Frame(props: {
  readonly title: string;
  readonly reason: string;
  readonly children: ComponentChildren;
}): VNode {
  useEffect(() => void (document.title = "Sign in · tsswarm"), []);
  return (
    <main class="signed-out">
      <div class="brand">
        <strong>tsswarm</strong>
      </div>
      <section class="card">
        <h1>{props.title}</h1>
        {props.reason !== "" && <Notice tone="neutral" title={capitalize(props.reason)} />}
        {props.children}
      </section>
    </main>
  );
}
