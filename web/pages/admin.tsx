/** The admin area: client tokens, secrets, agents, join tokens and notification receivers. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { AgentsSection } from '../admin/agents.tsx';
import { JoinTokensSection } from '../admin/join-tokens.tsx';
import { ReceiversSection } from '../admin/receivers.tsx';
import { SecretsSection } from '../admin/secrets.tsx';
import { TokensSection } from '../admin/tokens.tsx';
import { usePermissions } from '../api/permissions.ts';
import { EmptyState } from '../components/card.tsx';

const SECTIONS = [
  ['tokens', 'Tokens', TokensSection],
  ['secrets', 'Secrets', SecretsSection],
  ['agents', 'Agents', AgentsSection],
  ['join-tokens', 'Join tokens', JoinTokensSection],
  ['notifications', 'Notifications', ReceiversSection],
] as const;

export function AdminPage({ section = 'tokens' }: { readonly section: string | undefined }): ReactNode {
  const { caller, may } = usePermissions();
  const Section = SECTIONS.find(([path]) => path === section)?.[2];
  if (caller === undefined) return null;
  if (!may('token-list'))
    return (
      <EmptyState title="This page is for admins">
        Your role is {caller.role}. Ask an admin to manage tokens, secrets and agents.
      </EmptyState>
    );
  return (
    <>
      <nav className="subnav" aria-label="Admin pages">
        {SECTIONS.map(([path, text]) => (
          <Link key={path} href={`/admin/${path}`} aria-current={path === section ? 'page' : undefined}>
            {text}
          </Link>
        ))}
        <Link href="/calendars">Calendars</Link>
      </nav>
      {Section === undefined ? <EmptyState title="Page not found">Choose a page above.</EmptyState> : <Section />}
    </>
  );
}
