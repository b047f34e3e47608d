/** Empty states for jobs, and the button that creates one. */
import { Link } from 'wouter';
import { Allowed } from './allowed.tsx';
import { Empty } from './card.tsx';

export function NoSuchJob({ name }: { readonly name: string }) {
  return (
    <Empty title={`There is no job ${name}`}>
      It may have been deleted. <Link href="/jobs">All jobs</Link>
    </Empty>
  );
}

export function NoJobs() {
  return (
    <Empty title="Nothing is scheduled yet">
      Begin with a job: when it runs, and what it does.
      <Allowed to="put">
        <Link href="/new" className="btn main">
          Put the first job
        </Link>
      </Allowed>
      From a shell it is <code>carillon job put --name hello --schedule "@every 1m" --command date --targets 1</code>
    </Empty>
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
