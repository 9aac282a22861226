// The page of one user: their access, how they sign in, and their quotas.

import type { VNode } from "preact";
import { USER_LISTS, USER_SWITCHES, type UserDetails, keysOf } from "../../../api/users.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card, Page, Properties } from "../../ui/layout.tsx";
import { PresentOnly } from "../../ui/present-only.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Badge, Meter, Notice } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import { ROLES, UserForm } from "./form.tsx";
import { Expiry, entries } from "./values.tsx";

interface Props {
  readonly user: UserDetails;
}

export function UserPage({ name }: { readonly name: string }): VNode {
  const view = useView("user", { name }, { isLive: true });
  const { value } = view;
  return (
    <Page
      title={value?.name ?? name}
      parents={[{ label: "Users", to: "/users" }]}
      status={value && <Badge {...value.status} />}
      actions={value && <Actions user={value} />}
    >
      <PresentOnly />
      <Loaded view={view}>
        {(user) => (
          <>
            {user.isUnconfirmed && (
              <Notice tone="warning" title="Suspended by a recovery">
                The recovered state may include access that was later revoked. Review it, then resume or remove the
                user.
              </Notice>
            )}
            <div class="columns">
              <div class="rows">
                <AccessCard user={user} />
                <SignInCard user={user} />
              </div>
              {user.settings.role === "deployer" && <QuotasCard user={user} />}
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions({ user }: Props): VNode {
  const { isSuspended, name } = user;
  const [kind, verb] = isSuspended ? (["user-resume", "Resume"] as const) : (["user-suspend", "Suspend"] as const);
  return (
    <>
      <ActionButton
        kind="user-update"
        title={`Edit ${name}`}
        label="Edit"
        confirm="Save"
        form={(frame) => <UserForm frame={frame} user={user} />}
      />
      <ActionButton title={`${verb} ${name}`} confirm={verb} action={{ kind, user: name }} />
      <ActionButton title={`Remove ${name}`} confirm="Remove" action={{ kind: "user-remove", user: name }} />
    </>
  );
}

function AccessCard({ user: { createdAtMs, deployed, settings } }: Props): VNode {
  const isDeployer = settings.role === "deployer";
  const links = deployed.map((stack) => (
    <Link key={stack} to={pathOf("stacks", stack)}>
      {stack}
    </Link>
  ));
  const restrictions = keysOf(USER_SWITCHES).flatMap((name) => (settings[name] === "on" ? USER_SWITCHES[name] : []));
  return (
    <Card title="Access">
      <Properties
        items={[
          ["Role", ROLES[settings.role ?? ""]],
          [USER_LISTS.stack, entries(settings.stack)],
          ["Deployed", isDeployer && links.length > 0 && <div class="actions">{links}</div>],
          [USER_LISTS.allow, isDeployer && (entries(settings.allow) ?? <span class="muted">None</span>)],
          ["Restrictions", entries(restrictions.join("\n"))],
          ["Created", <Time atMs={createdAtMs} />],
        ]}
      />
    </Card>
  );
}

function SignInCard({ user: { expiresAtMs, isSelf, name, settings } }: Props): VNode {
  const needsGrace = isSelf && settings.role === "admin";
  return (
    <Card title="Sign-in">
      <div class="rows">
        <Properties
          items={[
            [USER_LISTS.sso, entries(settings.sso) ?? <span class="muted">None</span>],
            ["Context file", <Expiry atMs={expiresAtMs} />],
          ]}
        />
        <p class="muted">An admin can create a new context file, which replaces earlier ones:</p>
        <pre>{`tsswarm user rotate ${needsGrace ? "--grace 1h " : ""}${name} > ${name}.context`}</pre>
      </div>
    </Card>
  );
}

function QuotasCard({ user: { name, version } }: Props): VNode {
  const view = useView("quotas", { name, version }, { isLive: true });
  return (
    <Card title="Quotas">
      <div class="rows">
        <Loaded view={view}>
          {(rows) => (
            <Properties
              items={rows.map(({ label, share, text }) => [
                label,
                <>
                  {text}
                  {share !== undefined && <Meter label={label} share={share} tone={share < 1 ? "busy" : "warning"} />}
                </>,
              ])}
            />
          )}
        </Loaded>
        <p class="muted">
          Quotas count the most that the stacks may use, including updates, autoscaling and scheduled backups.
        </p>
      </div>
    </Card>
  );
}
