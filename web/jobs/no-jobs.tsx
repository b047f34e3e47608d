/** Empty states for jobs, and the button that creates one. */
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { Allowed } from '../api/permissions.ts';
import { EmptyState } from '../components/card.tsx';

export function NoSuchJob({ name }: { readonly name: string }) {
  return (
    <EmptyState title={`Job ${name} not found`}>
      It may have been deleted. <Link href="/jobs">All jobs</Link>
    </EmptyState>
  );
}

export function NoJobs() {
  return (
    <EmptyState
      title="No jobs yet"
      action={
        <div className="act">
          <OtherJobSources />
        </div>
      }
    >
      A job defines what to run and when.
      <Allowed to="put">
        <Link href="/new" className="btn main">
          Create your first job
        </Link>
      </Allowed>
      Or use the CLI: <code>carillon job add hello --schedule "@every 1m" --command date</code>
    </EmptyState>
  );
}

export function OtherJobSources(): ReactNode {
  return (
    <>
      <Link href="/deleted" className="btn">
        Recently deleted
      </Link>
      <Allowed to="put">
        <Link href="/import" className="btn">
          Import a crontab
        </Link>
      </Allowed>
    </>
  );
}

export function NewJob() {
  return (
    <Allowed to="put">
      <Link href="/new" className="btn main">
        New job
      </Link>
    </Allowed>
  );
}
