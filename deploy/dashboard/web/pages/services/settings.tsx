// A service's settings. The values of environment variables are concealed until the user reveals them.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { HIDDEN } from "../../../../../proto/model/users/hidden.ts";
import type { Setting } from "../../../api/services.ts";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card, Properties } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";

export function Settings({ service }: { readonly service: string }): VNode {
  return (
    <Loaded view={useView("serviceSettings", { service })}>
      {({ env, groups }) => {
        const [first, ...others] = groups.map(({ settings, title }) => (
          <Card key={title} title={title}>
            <Properties items={settings.map((setting) => [setting.name, <Values {...setting} />])} />
          </Card>
        ));
        return (
          <div class="service-settings">
            {first}
            {env.length > 0 && <Environment env={env} />}
            {others}
          </div>
        );
      }}
    </Loaded>
  );
}

function Values({ name, values }: Setting): VNode {
  return (
    <>
      {values.map((value, index) => (
        <div key={index} class="mono">
          {name === "Networks" ? <Link to={pathOf("networks", value)}>{value}</Link> : value}
        </div>
      ))}
    </>
  );
}

/** Revealing is not part of the URL, so that a link never opens with the values on the screen. */
function Environment({ env }: { readonly env: readonly string[] }): VNode {
  const [isRevealed, setRevealed] = useState(false);
  const isHidden = env.every((variable) => !variable.includes("=") || variable.endsWith(`=${HIDDEN}`));
  const toggle = !isHidden && (
    <button type="button" class="small" onClick={() => setRevealed(!isRevealed)}>
      {isRevealed ? "Conceal values" : "Reveal values"}
    </button>
  );
  return (
    <Card title="Environment" actions={toggle}>
      <pre>
        {env.map((variable) => (isRevealed || isHidden ? variable : variable.replace(/=.*/s, "=••••••"))).join("\n")}
      </pre>
    </Card>
  );
}
