/** The layout around every page: navigation, search, time zone selector and connection banners. */

import { Component, type ReactNode, useState, useSyncExternalStore } from 'react';
import { Link, useLocation } from 'wouter';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import { type Staleness, stalenessText } from '../../src/jobs/staleness.ts';
import { joinWarnings } from '../../src/jobs/warning.ts';
import { ApiError } from '../api/client.ts';
import { useOriginError } from '../api/origin-check.ts';
import { usePermissions } from '../api/permissions.ts';
import { FAST_POLL_MS, needsSignIn, PROBE_PATH, useApi, useStaleness } from '../api/queries.ts';
import { dismissWarnings, useWriteWarnings } from '../api/write-warnings.ts';
import { EmptyState } from '../components/card.tsx';
import { ManualLink } from '../components/manual-link.tsx';
import { ServerText } from '../components/server-text.tsx';
import { useToast } from '../components/toast.ts';
import { BulkDialogHost } from '../finder/bulk-dialog.tsx';
import { capitalize } from '../format/text.ts';
import { formatTimeWithZone, useZone, type ZoneChoice, ZoneContext } from '../format/time.ts';
import { describeOutage } from '../monitoring/health.ts';
import { GlobalSearch } from './global-search.tsx';
import { SignInPage } from './sign-in-page.tsx';
import { UserMenu } from './user-menu.tsx';

const MENU = [
  ['/', 'Overview'],
  ['/jobs', 'Jobs'],
  ['/workflows', 'Workflows'],
  ['/queues', 'Queues'],
  ['/runs', 'Runs'],
  ['/upcoming', 'Upcoming'],
  ['/nodes', 'Nodes'],
  ['/cluster', 'Cluster'],
] as const;

/** Maps pages without a menu item to the item to highlight. */
const MENU_PARENTS: Readonly<Record<string, string>> = {
  '/new': '/jobs',
  '/import': '/jobs',
  '/deleted': '/jobs',
  '/calendars': '/upcoming',
};

const ZONES: readonly (readonly [ZoneChoice, string])[] = [
  ['job', 'Job time'],
  ['mine', 'Local time'],
  ['utc', 'UTC'],
];

export function Layout({ children }: { readonly children: ReactNode }) {
  const [zone, setZone] = useState<ZoneChoice>(() => (localStorage.getItem('zone') as ZoneChoice | null) ?? 'mine');
  const toast = useToast();
  const [path] = useLocation();
  const cluster = useApi<Cluster>('/v1/cluster').data?.body;
  const staleness = useStaleness();
  const server = useApi(PROBE_PATH, FAST_POLL_MS);
  const authError = needsSignIn(server.error, PROBE_PATH) ? server.error : undefined;
  // Keep the banner up while a retry is in flight.
  const hasFailed = server.isRefetchError && !(server.error instanceof ApiError);
  const isOnline = useIsOnline();
  const isUnreachable = (server.failureCount > 1 || hasFailed) && authError === undefined;
  return (
    <ZoneContext value={zone}>
      <button type="button" className="skip-link" onClick={() => document.getElementById('content')?.focus()}>
        Skip to content
      </button>
      <header className="top">
        <Link href="/" className="brand">
          <Bell />
          Carillon
        </Link>
        <Menu />
        <GlobalSearch />
        <a className="btn help" href="manual/" target="_blank" rel="noopener" aria-label="Manual" title="Manual">
          ?
        </a>
        <select
          aria-label="Display time zone"
          value={zone}
          onChange={({ target }) => {
            localStorage.setItem('zone', target.value);
            setZone(target.value as ZoneChoice);
          }}
        >
          {ZONES.map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
        <UserMenu />
      </header>
      {isUnreachable && server.data !== undefined && (
        <p className="away" role="alert">
          {isOnline ? `This server is unreachable. ${describeOutage(cluster)}` : OFFLINE} The data shown may be out of
          date. Retrying automatically.
        </p>
      )}
      {!isUnreachable && staleness !== null && <StaleBanner staleness={staleness} />}
      <OriginBanner />
      <WarningsBanner />
      <main id="content" tabIndex={-1}>
        <ErrorBoundary key={path}>
          {authError !== undefined ? (
            <SignInPage refusal={authError} />
          ) : isUnreachable && server.data === undefined ? (
            <Unreachable isOnline={isOnline} />
          ) : (
            <BulkDialogHost>{children}</BulkDialogHost>
          )}
        </ErrorBoundary>
      </main>
      <p className="notice" role="status">
        {toast.text}
        {toast.serverText !== undefined && <ServerText>{toast.serverText}</ServerText>}
        {toast.href !== undefined && <Link href={toast.href}>View</Link>}
      </p>
    </ZoneContext>
  );
}

function WarningsBanner(): ReactNode {
  const warnings = useWriteWarnings();
  return (
    <div className="write-warnings" aria-live="assertive">
      {warnings.length > 0 && (
        <>
          <div>
            {warnings.map(({ route, subject, parts }) => (
              <p key={route}>
                <b>Warning:</b> {subject}
                <ServerText>{joinWarnings(parts)}</ServerText> <ManualLink warning={joinWarnings(parts)} />
              </p>
            ))}
          </div>
          <button type="button" className="small" onClick={dismissWarnings}>
            Got it
          </button>
        </>
      )}
    </div>
  );
}

function StaleBanner({ staleness }: { readonly staleness: Staleness }): ReactNode {
  const zone = useZone();
  return (
    <p className="away" role="alert">
      {capitalize(stalenessText(staleness, (atMs) => formatTimeWithZone(atMs, zone, 'second')))}.
      {staleness.reason === 'no-leader' && ' Without a quorum, no runs start and no changes can be made.'}{' '}
      <ManualLink section="troubleshooting#stale-data" />
    </p>
  );
}

const OFFLINE = 'This device is offline. Jobs are not affected.';

function useIsOnline(): boolean {
  const subscribe = (listener: () => void) => {
    for (const event of ['online', 'offline']) addEventListener(event, listener);
    return () => {
      for (const event of ['online', 'offline']) removeEventListener(event, listener);
    };
  };
  return useSyncExternalStore(subscribe, () => navigator.onLine);
}

function Unreachable({ isOnline }: { readonly isOnline: boolean }) {
  if (!isOnline) return <EmptyState title="This device is offline">Retrying automatically.</EmptyState>;
  return (
    <EmptyState title="This server is unreachable">
      Jobs keep running while the cluster has a quorum, and you can open this UI on any other server. In a single-server
      cluster, no runs start until the server is back. Retrying automatically.
    </EmptyState>
  );
}

function Menu() {
  const [location] = useLocation();
  const path = MENU_PARENTS[location] ?? location;
  const items = usePermissions().may('token-list') ? [...MENU, ['/admin', 'Admin'] as const] : MENU;
  return (
    <nav className="menu" aria-label="Pages">
      {items.map(([href, text]) => {
        const isHere = href === '/' ? path === '/' : path.startsWith(href);
        return (
          <Link
            key={href}
            href={href}
            className={isHere ? 'on' : ''}
            {...(isHere ? { 'aria-current': 'page' as const } : {})}
          >
            {text}
          </Link>
        );
      })}
    </nav>
  );
}

function Bell() {
  return (
    <svg className="bell" width="20" height="20" viewBox="0 0 20 20" aria-hidden="true">
      <path d="M10 2.2a5 5 0 0 1 5 5c0 4 1.4 5.4 2 6.3H3c.6-.9 2-2.3 2-6.3a5 5 0 0 1 5-5Z" />
      <circle cx="10" cy="16.2" r="1.9" />
    </svg>
  );
}

/** A banner that explains why the server rejects writes from this origin. */
function OriginBanner() {
  const reason = useOriginError();
  if (reason === undefined) return null;
  return (
    <p className="away" role="alert">
      Changes are disabled: {reason}. <ManualLink section="networking#reverse-proxies-and-load-balancers" />
    </p>
  );
}

interface State {
  readonly fault: string | undefined;
}

/** An error boundary. Without it, a rendering error would blank the whole UI, including the menu. */
class ErrorBoundary extends Component<{ readonly children: ReactNode }, State> {
  override state: State = { fault: undefined };

  static getDerivedStateFromError(error: unknown): State {
    return { fault: String(error) };
  }

  override render(): ReactNode {
    const { fault } = this.state;
    if (fault === undefined) return this.props.children;
    return (
      <EmptyState title="This page cannot be shown">
        The cluster is not affected. Try another page or a newer browser. Details: {fault}
      </EmptyState>
    );
  }
}
