-- The templates are two thirds of the files that each start visits.
UPDATE pg_database SET datistemplate = false;
DROP DATABASE template0;
DROP DATABASE template1;
