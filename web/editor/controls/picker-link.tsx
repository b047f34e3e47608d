/** Leads from a picker to where its items are created. The draft is kept meanwhile. */
import type { ReactNode } from 'react';
import { Link, useLocation, useSearch } from 'wouter';
import { query } from '../../api/client.ts';
import { Allowed } from '../../api/permissions.ts';
import type { UiOperation } from '../../api/required-roles.ts';

type Target = readonly [href: string, text: string, operation: UiOperation];

const CALENDARS: Target = ['/calendars', 'Manage calendars', 'calendar-put'];
const TARGETS: Readonly<Record<string, Target>> = {
  after: ['/new', 'Create a parent job', 'put'],
  blackout: CALENDARS,
  calendars: CALENDARS,
  tags: ['/nodes', 'View nodes and their tags', 'put'],
};

export function PickerLink({ path }: { readonly path: string }): ReactNode {
  const [location] = useLocation();
  if (path === 'notify.to')
    return (
      <small>
        <ReceiversLink>Manage receivers</ReceiversLink>
      </small>
    );
  const target = TARGETS[path];
  if (target === undefined || target[0] === location) return null;
  const [href, text, operation] = target;
  return (
    <Allowed to={operation}>
      <small>
        <Link className="picker-link" href={href}>
          {text}
        </Link>
      </small>
    </Allowed>
  );
}

/** With `setup`, the page opens the form that gives the cluster a mail server. */
export function ReceiversLink({ setup, children }: { readonly setup?: 'email'; readonly children: string }): ReactNode {
  const [location] = useLocation();
  const search = useSearch();
  const from = search === '' ? location : `${location}?${search}`;
  return (
    <Allowed to="token-list">
      <Link className="picker-link" href={`/admin/notifications${query({ setup, from })}`}>
        {children}
      </Link>
    </Allowed>
  );
}
