/* deliveries.i - reads several fields of a delivery with one call, which a worker does per job. */

%nothread delivery_details;

%inline %{
/* (failures, jobset, group, priority, published_at, alone, is_final) */
static PyObject *delivery_details(const rukun_deliveries *deliveries, size_t index)
{
    return Py_BuildValue(
        "(IzziKNN)", (unsigned)rukun_delivery_failures(deliveries, index),
        rukun_delivery_jobset(deliveries, index), rukun_delivery_group(deliveries, index),
        rukun_delivery_priority(deliveries, index),
        (unsigned long long)rukun_delivery_published_at_ms(deliveries, index),
        PyBool_FromLong(rukun_delivery_alone(deliveries, index)),
        PyBool_FromLong(rukun_delivery_is_final(deliveries, index)));
}
%}
